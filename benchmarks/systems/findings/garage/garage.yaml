# Three nodes in three zones. As in Garage's guide to a cluster, they are connected by hand, without `bootstrap_peers`.
count: 3
port: 3900
peers: {each: "{address}", join: " "}
command: env/bin/garage --config {data}/garage.toml server
files: {garage.toml: {from: garage.toml}}
setup: ["python3 client.py {nodes}"]
ready: {operation: write}
client: {python: client.py:Client}
claims: [read-your-writes]
