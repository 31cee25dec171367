command: sh start.sh
count: 1
client: {etcd: {}, workloads: [register]}
claims: [linearizable]
