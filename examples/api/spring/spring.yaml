# Run ./install.sh first. Its archive of classes expects the jar in ./app.
command: >-
  sh -c 'ln -sfn "$0" app && exec "$@"' {folder}/env/app
  java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:SharedArchiveFile=app/library.jsa
  -jar app/library.jar --server.address={address} --server.port={port}
api: /v3/api-docs
