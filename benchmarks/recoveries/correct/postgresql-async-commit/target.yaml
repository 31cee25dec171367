command: sh start.sh
count: 1
unprivileged: true
client: {postgresql: {isolation: read-committed}, workloads: [set]}
claims: [{expect: {loss-window: 2s}, workload: set, nemeses: [kill]}]
