"""The deployments that have Jepsen's findings, and their installation.

A deployment's target file says how to start the servers, and names their protocol. It has no claims and no trials.
"""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from benchmarks.searching.case import Subject, Workplace, digest
from benchmarks.systems.installing import once
from splitbrain.harness.images import downloads as images_downloads
from splitbrain.harness.images.downloads import Package
from splitbrain.targets.database import Packages, downloads
from splitbrain.targets.mysql.galera import member_daemon

_HERE = Path(__file__).parent
_EXAMPLES = _HERE.parents[2] / "examples" / "databases"

Variables = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Deployment:
    """A release in one configuration.

    The first of `files` is the target file. `prepare` adds generated files to a directory that has copies of `files`.
    """

    name: str
    packages: Packages
    files: Sequence[Path]
    prepare: Callable[[Path, Variables], None] | None = None

    @property
    def definition(self) -> str:
        return digest(self.packages, [file.read_bytes() for file in self.files])

    def install(self, workplace: Workplace) -> Subject:
        variables = _variables_for([Package.model_validate(package) for package in self.packages])

        def fill(folder: Path) -> None:
            folder.mkdir(exist_ok=True)
            for file in self.files:
                shutil.copy(file, folder)
            if self.prepare:
                self.prepare(folder, variables)

        folder = once(workplace.folder / "installed" / f"{self.name}-{self.definition}", fill)
        return Subject(str(folder / self.files[0].name), variables)


def _variables_for(packages: Sequence[Package]) -> Variables:
    """Downloads packages, and returns the variables with which a target file finds their programs and classes."""
    folders = [images_downloads.fetch(package, images_downloads.cache_directory()) for package in packages]
    if any(package.maven for package in packages):
        return {"CLASSPATH": os.pathsep.join(str(jar) for folder in folders for jar in sorted(folder.glob("*.jar")))}
    return {"PATH": os.pathsep.join([*(str(folder / "bin") for folder in folders), os.environ["PATH"]])}


def _make_mysql_template(folder: Path, variables: Variables) -> None:
    words = ["sh", str(folder / "make-mysql-template.sh")]
    done = subprocess.run(words, env={**os.environ, **variables}, capture_output=True, text=True, timeout=600)
    if done.returncode:
        raise SystemExit(f"{' '.join(words)} failed:\n{done.stderr[-2000:]}")


def _write_galera_script(folder: Path, _variables: Variables) -> None:
    """Writes a script that starts a node as the bundled target does. Its arguments override the server's options."""
    daemon = member_daemon("n1", {"n1": "localhost"}, {})
    for name, text in daemon.files.items():
        file = folder / "node-files" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    copy = 'cp -r "$(dirname "$0")"/node-files/. .'
    (folder / "start-galera.sh").write_text(f'{copy}\nexec {shlex.join(daemon.argv)} "$@"\n')


def _mongodb(configuration: str, *scripts: str) -> Deployment:
    names = (f"mongodb-{configuration}.yaml", "initiate.sh", *scripts)
    return Deployment(f"mongodb-{configuration}", downloads("mongodb", "4.2.6"), [_HERE / name for name in names])


ETCD = Deployment("etcd", downloads("etcd", "3.4.3"), [_HERE / "etcd.yaml"])
KAFKA = Deployment("kafka", downloads("kafka", "3.8.0"), [_HERE / "kafka.yaml"])

NATS_2_10 = Deployment("nats-2.10", downloads("nats", "2.10.20"), [_HERE / "nats.yaml"])
NATS_2_12 = Deployment("nats-2.12", downloads("nats", "2.12.1"), [_HERE / "nats.yaml"])

MONGODB_DEFAULTS = _mongodb("defaults")
MONGODB_SNAPSHOT = _mongodb("snapshot")
MONGODB_SHARDED = _mongodb("sharded", "start-router.sh", "shard.sh")

POSTGRESQL = Deployment(
    "postgresql",
    downloads("postgresql", "12.3"),
    [_EXAMPLES / "postgresql.yaml", _EXAMPLES / "start-postgresql.sh"],
)

POSTGRESQL_STANDBYS = Deployment(
    "postgresql-standbys",
    downloads("postgresql", "17.4"),
    [_EXAMPLES / "standbys.yaml", _EXAMPLES / "start-postgresql.sh"],
)
"""Jepsen tested Amazon RDS. Amazon has confirmed that PostgreSQL itself has the same anomaly."""

MYSQL = Deployment(
    "mysql",
    ({"conda": "mysql-server", "version": "8.0.33"},),
    [_EXAMPLES / name for name in ("mysql.yaml", "start-mysql.sh", "make-mysql-template.sh")],
    _make_mysql_template,
)
"""conda-forge lacks 8.0.34, which Jepsen tested. The findings follow from InnoDB's design, and are in 9.6 too."""

GALERA = Deployment("galera", (), [_HERE / "galera.yaml"], _write_galera_script)
"""The installed release. Debian 12 lacks 12.1.2, which Jepsen tested, but `bugs/` shows three findings in its 10.11."""
