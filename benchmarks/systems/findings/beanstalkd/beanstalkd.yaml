# One server that syncs every write. Its log files have 4 KiB instead of 10 MiB, so that a short run has compactions.
count: 1
port: 11300
command: env/usr/bin/beanstalkd -l {address} -p {port} -b {data} -f 0 -s 4096
client: {python: client.py:Client, workloads: [queue]}
claims: [{expect: {total-queue: {redelivery: true}}}]
