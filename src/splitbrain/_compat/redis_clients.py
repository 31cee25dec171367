"""The clients of the target `redis` as earlier releases constructed them: from a cluster and a node."""

from __future__ import annotations

from splitbrain.harness.contracts.cluster import Cluster
from splitbrain.targets._protocols.answers import DIGITS_MAX as DIGITS_MAX
from splitbrain.targets._protocols.redis import clients
from splitbrain.targets._protocols.redis.clients import CAS as CAS
from splitbrain.targets._protocols.redis.clients import COPIED_MS_MAX as COPIED_MS_MAX
from splitbrain.targets._protocols.redis.clients import FOLLOW_S_MAX as FOLLOW_S_MAX
from splitbrain.targets._protocols.redis.clients import RELEASE as RELEASE
from splitbrain.targets._protocols.redis.routes import FOLLOW_S as FOLLOW_S
from splitbrain.targets.redis import _routes


class RedisClient(clients.RedisClient):
    def __init__(
        self, cluster: Cluster, node: str, *, lock_ms: int = 10_000, copies: int = 0, local: bool = False
    ) -> None:
        route = _routes.to_own_server(cluster, node) if local else _routes.through_sentinel(cluster, node)
        super().__init__(route, _routes.dialect(lock_ms, copies))
        self.lock_ms = lock_ms
        self.copies = copies


class RegisterClient(RedisClient, clients.RegisterClient):
    pass


class AppendClient(RedisClient, clients.AppendClient):
    pass


class SetClient(RedisClient, clients.SetClient):
    pass


class LockClient(RedisClient, clients.LockClient):
    pass


CLIENTS: dict[str, type[RedisClient]] = {
    "register": RegisterClient,
    "append": AppendClient,
    "set": SetClient,
    "lock": LockClient,
}
