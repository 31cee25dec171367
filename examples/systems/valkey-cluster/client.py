"""A redis-py client that stores each register as a key in Valkey Cluster.

`RedisCluster` retries commands, so a write could take effect twice. This client only follows redirections, which a node
sends instead of executing a command.
"""

from redis import Redis
from redis.backoff import NoBackoff
from redis.exceptions import ClusterDownError, MovedError
from redis.retry import Retry

from splitbrain import Failed


class Client:
    def __init__(self, host, port, nodes):
        self.host = host
        self.servers = {node.host: Redis(node.host, port, retry=Retry(NoBackoff(), 0)) for node in nodes}

    def read(self, key):
        value = self.send("GET", key)
        return None if value is None else int(value)

    def write(self, key, value):
        self.send("SET", key, value)

    def send(self, *command):
        host = self.host
        for _ in range(2):
            try:
                return self.servers[host].execute_command(*command)
            except MovedError as moved:
                host = moved.host
            except ClusterDownError:
                raise Failed("the cluster is down") from None
        raise Failed("redirected twice")

    def close(self):
        for server in self.servers.values():
            server.close()
