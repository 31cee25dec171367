"""The SQL protocols on the installed PostgreSQL and MariaDB: logins on loopback, and target files in the simulator."""

import asyncio
import json
import shlex
from contextlib import closing
from pathlib import Path

import pytest

from splitbrain.harness.basics.errors import UsageError
from splitbrain.harness.basics.verdict import Verdict
from splitbrain.harness.contracts.protocol import Servers
from splitbrain.harness.contracts.system import System
from splitbrain.harness.documents.run_directory import RunFolder
from splitbrain.harness.history.operation import Operation, Type
from splitbrain.harness.plans.experiment import resolve
from splitbrain.harness.plans.plan import Plan
from splitbrain.harness.running.outcome import Outcome
from splitbrain.harness.running.run import prepare, record_and_judge
from splitbrain.targets.mysql.mariadb import mariadb
from splitbrain.targets.mysql.protocol import Mysql
from splitbrain.targets.postgresql.protocol import Postgresql
from splitbrain.targets.postgresql.target import postgresql
from splitbrain.targets.protocols.request_errors import Refusal
from splitbrain.targets.sql import access
from splitbrain.targets.sql.clients import CLIENTS
from splitbrain.targets.sql.session import LEVELS
from tests.support.supervised import needs_supervisor
from tests.support.tiers import needs
from tests.targets.certificates import self_signed
from tests.targets.installed import NEEDS, SYSTEM_PYTHON
from tests.targets.local import running
from tests.targets.outcomes import outcomes

PASSWORD = "p\u2168ss w\xf6rd"
"""SASLprep changes it."""

HBA = """
host all postgres all trust
host all clear all password
host all hashed all md5
host all scram all scram-sha-256
hostssl all certified all cert
"""


@pytest.fixture
def pem(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Path]:
    """One certificate serves as the server's, as the client's, and as their authority."""
    monkeypatch.setattr(access, "GRACE_S", 0)
    certificate, key = self_signed(tmp_path, "certified")
    return {"ca": certificate, "certificate": certificate, "key": key}


async def works(make, cluster, **options) -> dict:
    """Probes the server, and runs a transaction. Returns what the server accepts."""
    servers = Servers(cluster, System.of_equals(["n1"]), lambda _: make().port)
    accepted = await make(**options).probe(servers)
    protocol = make(**options, accepted=accepted)
    assert (protocol.isolation_levels, protocol.workloads) == (list(LEVELS), list(CLIENTS))
    assert all(level["has_status"] and level["reported"] for level in accepted["forms"]["levels"].values())
    assert not accepted["forms"]["wrong"]
    await protocol.prepare("set", servers)
    client = protocol.client("set", servers, "n1")
    assert await outcomes(client, Operation("read", 1)) == [[]]
    await client.close()
    return accepted


@NEEDS["postgresql"]
@needs("openssl")
def test_logins_to_postgresql(tmp_path: Path, pem: dict[str, Path]) -> None:
    (tmp_path / "hba").write_text(HBA)
    files = {"ssl_cert_file": pem["certificate"], "ssl_key_file": pem["key"], "ssl_ca_file": pem["ca"]}
    settings = {"ssl": True, "fsync": False, "hba_file": str(tmp_path / "hba")}
    target = postgresql(settings=settings | {name: str(file) for name, file in files.items()})
    tls = {name: file.read_text() for name, file in pem.items()}

    async def main() -> None:
        async with running(target, tmp_path, ["n1"]) as cluster:
            with closing(await target.protocol.session(target.servers(cluster), "n1")) as session:
                for user in ("clear", "scram", "certified", "hashed"):
                    await session.run(f"SET password_encryption = '{'md5' if user == 'hashed' else 'scram-sha-256'}'")
                    await session.run(f"CREATE USER {user} SUPERUSER PASSWORD '{PASSWORD}'")
            for user in ("clear", "hashed", "scram"):
                login = {"user": user, "database": "postgres"}
                (await Postgresql(**login, password=PASSWORD).open(lambda: cluster.dial("n1", 5432))).close()
                with pytest.raises(Refusal, match="authentication failed"):
                    await Postgresql(**login, password="wrong").open(lambda: cluster.dial("n1", 5432))
            assert (await works(Postgresql, cluster, user="certified", tls=tls))["entry"]["database"] == "postgres"
            with pytest.raises(UsageError, match="requires a password"):
                await works(Postgresql, cluster, user="scram")

    asyncio.run(main())


@NEEDS["mariadb"]
@needs("openssl")
def test_logins_to_mariadb(tmp_path: Path, pem: dict[str, Path]) -> None:
    target = mariadb(settings={"ssl": True, "ssl_cert": str(pem["certificate"]), "ssl_key": str(pem["key"])})

    async def main() -> None:
        async with running(target, tmp_path, ["n1"]) as cluster:
            with closing(await Mysql().open(lambda: cluster.dial("n1", 3306))) as session:
                await session.run("GRANT ALL ON *.* TO app IDENTIFIED BY 'secret' REQUIRE SSL")
                await session.run("DROP DATABASE splitbrain")
                await session.run("SET GLOBAL autocommit = 0")
                accepted = await works(Mysql, cluster, user="app", password="secret")
                assert accepted["entry"]["tls"] and accepted["layout"]["own_database"]
                with pytest.raises(UsageError, match=r"Access denied.*`password`"):
                    await works(Mysql, cluster, user="app", password="wrong")
                await session.run("CREATE DATABASE other")
                with pytest.raises(UsageError, match="survived ROLLBACK"):
                    without_transactions = {"database": "other", "session": "SET default_storage_engine = MEMORY"}
                    await works(Mysql, cluster, user="app", password="secret", **without_transactions)
                assert not (await session.run("SHOW TABLES FROM other")).rows

    asyncio.run(main())


def behind_a_proxy(folder: Path, protocol: str) -> Outcome:
    """Runs a target file that names only the protocol and the user."""
    target = postgresql() if protocol == "postgresql" else mariadb()
    [daemon] = target.service.daemons("db", {"db": "0.0.0.0"}, "")
    roles = {
        "db": {
            "port": daemon.port,
            "command": "sh {data}/start.sh",
            "environment": dict(daemon.env),
            "files": {"start.sh": {"from": "start.sh"}, **daemon.files},
        },
        "proxy": {
            "port": 7000,
            "after": ["db"],
            "command": f"{SYSTEM_PYTHON} proxy.py {protocol} {{address}} {{port}} db {daemon.port}",
            "files": {"proxy.py": {"from": str(Path(__file__).with_name("commit_proxy.py"))}},
        },
    }
    (folder / "start.sh").write_text("exec " + shlex.join(daemon.argv))
    client = {protocol: {"user": target.login["user"]}}
    (folder / "db.yaml").write_text(
        json.dumps({"unprivileged": True, "roles": roles, "clients": ["proxy"], "client": client})
    )
    load = {"workload": {"name": "append", "keys": 4}, "statements": [], "time": 3, "settle": 1, "patience": 2}
    plan = Plan.build({"target": str(folder / "db.yaml"), "seed": 1, **load})
    return record_and_judge(prepare(resolve(plan), folder), RunFolder.create(folder, "db", plan.seed))


PROTOCOLS = [pytest.param("postgresql", marks=NEEDS["postgresql"]), pytest.param("mysql", marks=NEEDS["mariadb"])]


@pytest.mark.long
@needs_supervisor
@needs(SYSTEM_PYTHON)
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_false_replies_to_commits_do_not_fail_a_correct_server(tmp_path: Path, protocol: str) -> None:
    outcome = behind_a_proxy(tmp_path, protocol)
    assert outcome.verdict is Verdict.PASS, outcome
    doubts = {op.error["type"] for op in outcome.history if op.type is Type.INFO and op.f == "txn"}
    assert doubts >= {protocol, "broken", "timeout"}
