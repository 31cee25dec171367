"""Installs the systems of this directory by package name."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

from benchmarks.systems.catalog import SHOP

_CONDA = {
    "valkey": "valkey-server=9.1.0",
    "meilisearch": "meilisearch=1.5.1",
    "temporal": "temporalio-cli=1.6.1",
}
_NSQ = "github.com/nsqio/nsq"
_NSQ_REPLACEMENT = "github.com/judwhite/go-svc=github.com/mreiferson/go-svc@v1.2.2-0.20210815184239-7a96e00010f6"
_IMAGES = {
    "shop/postgres:15": "images/postgres",
    "shop/redis:7": "images/redis",
    "shop/nginx:dev": "images/nginx",
    "shop/psp:dev": "psp",
    "shop/app:dev": "app",
}


def install(system: str, work: Path, base_image: str) -> Path:
    """Installs a system below `work`, or builds its images. Returns the directory of its programs."""
    prefix = work / "installed" / system
    if system == SHOP:
        for name, context in _IMAGES.items():
            options = ["--quiet", "--network", "host", "--build-arg", f"BASE={base_image}", "--tag", name]
            _run(Path(__file__).with_name(SHOP), "docker", "build", *options, context)
    elif not (prefix / "complete").exists():
        prefix.parent.mkdir(parents=True, exist_ok=True)
        if system == "nsq":
            _build_nsq(prefix)
        elif system == "prometheus":
            _unpack_debian(system, prefix)
        elif system == "restate":
            _install_restate(prefix)
        else:
            _install_conda(_CONDA[system], prefix)
        (prefix / "complete").touch()
    return prefix / "bin"


def _build_nsq(prefix: Path) -> None:
    """Builds from an empty module, because `go install` refuses a module that replaces a dependency."""
    prefix.mkdir(exist_ok=True)
    (prefix / "go.mod").write_text("module build\n")
    _run(prefix, "go", "mod", "edit", "-replace", _NSQ_REPLACEMENT)
    _run(prefix, "go", "get", f"{_NSQ}@v1.3.0")
    _run(prefix, "go", "build", "-mod=mod", "-trimpath", "-o", "bin/", f"{_NSQ}/apps/nsqd")


def _unpack_debian(package: str, prefix: Path) -> None:
    prefix.mkdir(exist_ok=True)
    _run(prefix, "apt-get", "download", package)
    _run(prefix, "dpkg", "--extract", str(next(prefix.glob("*.deb"))), ".")
    (prefix / "bin").symlink_to("usr/bin")


def _install_conda(package: str, prefix: Path) -> None:
    _run(prefix.parent, "micromamba", "create", "--yes", "--prefix", str(prefix), "-c", "conda-forge", package)


def _install_restate(prefix: Path) -> None:
    _install_conda("nodejs=22", prefix)  # with an older version, the SDK starts but fails every invocation
    packages = ("@restatedev/restate-server@1.7.12", "@restatedev/restate-sdk@1.17.2")
    _run(prefix, "npm", "install", "--prefix", ".", "--ignore-scripts", "--no-audit", *packages)
    shutil.copy(next(prefix.glob("node_modules/@restatedev/restate-server-*/bin/restate-server")), prefix / "bin")
    shutil.copy(Path(__file__).with_name("restate") / "service.js", prefix / "bin" / "restate-service")


def _run(folder: Path, *words: str) -> None:
    env = {**os.environ, "CGO_ENABLED": "0"}
    done = subprocess.run(words, cwd=folder, env=env, capture_output=True, text=True, timeout=1800, check=False)
    if done.returncode:
        raise SystemExit(f"{' '.join(words)} failed:\n{done.stderr[-2000:]}")
