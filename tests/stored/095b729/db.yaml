count: 1
unprivileged: true
environment: {PATH: "/usr/bin:/bin"}
command: sh start-postgresql.sh
reuse_disks: true
client: {postgresql: {password: example}}
