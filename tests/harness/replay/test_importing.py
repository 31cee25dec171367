"""Importing a damaged or hostile export writes nothing outside its directory."""

import hashlib
import json
import random
import stat
import zipfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from splitbrain.harness.basics.errors import SplitbrainError, UsageError
from splitbrain.harness.plans.inputs import CACHED_BYTES_MIN, describe_file, sha256
from splitbrain.harness.replay import exported_files, importing
from splitbrain.harness.secrets.confidential import Confidential
from tests.support.tiers import examples

CONTENT = b"content"
HASH = hashlib.sha256(CONTENT).hexdigest()
FILE = {"kind": "script", "origin": "target", "sha256": HASH, "size": len(CONTENT), "mode": 0o755, "mtime_ns": 10**9}


def export(folder: Path, inputs: Mapping[str, Any], more: Mapping[Any, bytes] | None = None) -> Path:
    members = {
        "export.json": b'{"format": 1, "seed": 7}',
        "run/plan.yaml": b"",
        "run/history.arrow": b"",
        "run/inputs.json": json.dumps({"folders": ["/project"], **inputs}).encode(),
        f"files/{HASH}": CONTENT,
    }
    with zipfile.ZipFile(folder / "run.zip", "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in (members | dict(more or {})).items():
            archive.writestr(name, content)
    return folder / "run.zip"


def special(name: str, kind: int) -> zipfile.ZipInfo:
    member = zipfile.ZipInfo(name)
    member.external_attr = (kind | 0o777) << 16
    return member


@pytest.mark.parametrize(
    ("inputs", "more", "message"),
    [
        ({}, {"run/logs/../../../x": b""}, "unexpected entry"),
        ({}, {"/run/logs/n1/x": b""}, "unexpected entry"),
        ({}, {"run/files/project/x": b""}, "unexpected entry"),
        ({}, {"run/report.html": b""}, "unexpected entry"),
        ({}, {special("run/logs/n1", stat.S_IFLNK): b".."}, "not a regular file"),
        ({}, {special("run/logs/n1", stat.S_IFCHR): b""}, "not a regular file"),
        ({}, {"run/logs/n1": b"", "run/logs/n1/x": b""}, "two entries"),
        ({}, {"export.json": b'{"format": 2, "seed": 7}'}, "format 2"),
        ({}, {"export.json": b'{"format": 1, "seed": "../7"}'}, "export.json: seed is"),
        ({"files": {"/project/../../../../x": FILE}}, {}, "without `..`"),
        ({"files": {"/project/x": FILE | {"mode": 0o4755}}}, {}, "mode"),
        ({"files": {"/project/x": FILE | {"size": 1 << 40}}}, {}, "more than 16 GiB"),
        ({"files": {"/project/x": FILE}}, {f"files/{HASH}": b"CONTENT"}, "recorded hash"),
        ({"files": {"/project/x": FILE | {"size": 1}}}, {}, "recorded size"),
        ({"links": {"/project/x": "../.."}}, {}, "without `..`"),
        ({"layout": {"paths": {}, "variables": {}, "mounts": [{"at": "/x", "from": "/../.."}]}}, {}, "without `..`"),
    ],
)
def test_what_is_refused_leaves_nothing(tmp_path: Path, inputs: Any, more: Any, message: str) -> None:
    with pytest.raises(UsageError, match=message):
        importing.unpack(export(tmp_path, inputs, more), tmp_path / "runs")
    assert [path.name for path in tmp_path.rglob("*") if not path.is_dir()] == ["run.zip"]


def test_no_file_is_written_through_a_link(tmp_path: Path) -> None:
    (outside := tmp_path / "outside").mkdir()
    links = {"/project/a": str(outside), "/project/b": str(outside), "/project/b/c": "/project/d", "/project/e": "/etc"}
    file = export(tmp_path, {"files": {"/project/a/x": FILE}, "links": links, "directories": ["/project/b/y"]})
    run = importing.unpack(file, tmp_path / "runs").run
    assert not list(outside.iterdir())
    assert (run.files / "project/a/x").read_bytes() == CONTENT
    assert all(path.resolve().is_relative_to(run.files) for path in run.files.rglob("*"))


@pytest.mark.system
def test_damaged_bytes_give_a_message(tmp_path: Path) -> None:
    whole, rng = export(tmp_path, {"files": {"/project/x": FILE}}).read_bytes(), random.Random(1)
    refused = 0
    for _ in range(examples(100, 3000)):
        damaged = bytearray(whole)
        damaged[rng.randrange(len(whole))] = rng.randrange(256)
        (tmp_path / "run.zip").write_bytes(damaged)
        try:
            importing.unpack(tmp_path / "run.zip", tmp_path / f"runs-{rng.random()}")
        except SplitbrainError:
            refused += 1
    assert refused > 30


@pytest.mark.parametrize(
    ("name", "text", "is_secret"),
    [
        ("server.py", "password = options.password\nconnect(host, 'db', password=password)\n", False),
        ("server.py", 'PASSWORD = "hunter22"\n', True),
        ("server.py", 'URL = "postgres://me:hunter22@db/x"\n', True),
        ("server.js", "const key = `\n-----BEGIN PRIVATE KEY-----\nMIIEvQIBADAN\n-----END PRIVATE KEY-----\n`\n", True),
        ("start.sh", "export PASSWORD=hunter22\n", True),
        ("start.sh", "export PASSWORD=$SECRET\n", False),
        ("kv.conf", "requirepass hunter22\n", True),
        ("kv.conf", "port 6379\n", False),
        (".env", "A=1\n", True),
        ("nginx.conf", "proxy_pass http://app:80;\nfastcgi_pass php-fpm:9000;\nproxy_pass http://$backend;\n", False),
        ("nginx.conf", "proxy_pass http://me:hunter22@app;\n", True),
        ("haproxy.cfg", "backend b\n  cookie SERVERID insert indirect\n", False),
        ("app.yaml", "token: https://login.example/token\npassword: <your password>\n", False),
        ("db_password.txt", "x", True),
        ("secrets/db", "x", True),
        ("secrets/rotate.py", "x", False),
        (".docker/nginx.conf", "x", False),
    ],
)
def test_files_that_seem_to_hold_secrets(tmp_path: Path, name: str, text: str, is_secret: bool) -> None:
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).write_text(text)
    file = describe_file(str(tmp_path / name), [str(tmp_path)])
    assert (
        file and bool(exported_files.reason_to_omit(str(tmp_path / name), file, Confidential(), tmp_path)) is is_secret
    )


def test_a_cached_hash_follows_the_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    (file := tmp_path / "program").write_bytes(bytes(CACHED_BYTES_MIN))
    first = sha256(file)
    with monkeypatch.context() as patched:
        patched.delattr(hashlib, "file_digest")
        assert sha256(file) == first
    file.write_bytes(b"x" + bytes(CACHED_BYTES_MIN))
    assert sha256(file) == hashlib.sha256(file.read_bytes()).hexdigest()
