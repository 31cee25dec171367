# Two single-node CouchDB servers, each of which pulls the changes of the other continuously.
# Install it with: micromamba create -y -p examples/compare/couchdb/env -c conda-forge couchdb
name: couchdb
count: 2
port: 5984
peers: {each: "{address}", join: " "}
environment:
  PATH: "{folder}/env/bin:/usr/bin:/bin"
  HOME: "{data}"
  COUCHDB_INI_FILES: "{folder}/env/lib/couchdb/etc/default.ini {data}/local.ini"
  ERL_FLAGS: "+S 1 +SDcpu 1 +sbwt none +sbwtdcpu none +sbwtdio none"
command: couchdb
files:
  local.ini: |
    [couchdb]
    single_node = true
    default_security = everyone
    database_dir = {data}/db
    view_index_dir = {data}/db
    [cluster]
    q = 1
    n = 1
    [chttpd]
    bind_address = 0.0.0.0
    [log]
    level = warning
    [admins]
    admin = example
setup:
  - {node: n1, command: "sh {folder}/setup.sh {address} {peers}"}
client: {python: client.py:Client, workloads: [read-write, dns]}
