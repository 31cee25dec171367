#!/bin/sh
# Builds the test with the given version of ioredis.
set -eu
version=${1:?usage: build.sh VERSION}
cd "$(dirname "$0")"
rm -rf build
splitbrain new target build/starter --language node >/dev/null
cp build/starter/tests/faults.mjs build/starter/tests/faults.d.mts .

npm install --no-audit --no-fund --save-exact "ioredis@$version"
npx tsc --strict --skipLibCheck --module nodenext --types node --outDir build blocked.test.ts
cp faults.mjs build
