#!/bin/sh
# Installs the application into ./env.
set -eu
cd "$(dirname "$0")"
mvn --quiet --batch-mode package
java -Djarmode=tools -jar env/build/library.jar extract --force --destination env/app
# An archive of the loaded classes shortens every start. Java uses it only if the jars keep their paths and times.
# A simulated node sees them in another folder, and dated one day before its start.
cd env
touch -d 2025-12-31T00:00:00Z app/library.jar app/lib/*.jar
java -XX:ArchiveClassesAtExit=app/library.jsa -Xlog:disable -XX:TieredStopAtLevel=1 -XX:+UseSerialGC \
    -Dspring.context.exit=onRefresh -jar app/library.jar --spring.datasource.url=jdbc:h2:mem: >/dev/null
