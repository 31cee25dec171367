command: sh start.sh
count: 1
client: {redis: {}, workloads: [set]}
claims: [{expect: {loss-window: 5s}, workload: set, nemeses: [kill]}]
