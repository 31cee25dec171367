# Run ./install.sh first.
command: >-
  java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:SharedArchiveFile={folder}/env/app/library.jsa
  -jar {folder}/env/app/library.jar --server.address={address} --server.port={port}
api: /v3/api-docs
