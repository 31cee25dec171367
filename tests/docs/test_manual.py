"""Every page can be found: from the index, and under the paths that splitbrain prints or has printed."""

from __future__ import annotations

import re
from pathlib import Path

import pages
import pytest

from splitbrain.harness.cli import _manual

ROOT = Path(__file__).parents[2]
DOCS = ROOT / "docs"

RELEASED = [
    "api.md",
    "benchmarks.md",
    "cache.md",
    "cap-table.md",
    "checkers.md#coverage",
    "clients.md",
    "compose.md",
    "crash-points.md",
    "disk-model.md",
    "fault-api.md",
    "formats.md",
    "gate.md",
    "install.md#other-versions",
    "install.md#what-each-cluster-needs",
    "isolation.md",
    "json.md",
    "openapi.md",
    "overload.md",
    "plan.md",
    "plan.md#secrets",
    "platforms.md",
    "replica-reads.md",
    "scenarios.md",
    "search.md",
    "selftest.md",
    "simulator.md",
    "systems.md",
    "target-file.md",
    "test-commands.md",
    "test-runners.md",
    "troubleshooting.md",
    "verdicts.md",
    "your-store.md",
]
"""The pages that the messages, help texts and generated files of released versions name."""

SECTIONS = {
    "algorithms.md": "linearizability refusals transactions independent-confirmation",
    "architecture.md": "source-layout import-layers clusters compatibility",
    "cap-table.md": "contenders labels extra-runs figures bundled-stores real-databases",
    "databases.md": (
        "describe-the-database run find-what-each-level-guarantees gate-it logins-and-tls deployments default-claims "
        "outcomes-at-commit limits postgresql-and-mysql other-compatible-systems"
    ),
    "default-claims.md": "crashes health",
    "fault-api.md": "calls errors-and-verdicts with-other-commands-and-faults who-can-reach-it",
    "gate.md": "the-claims-file verdicts in-ci known-violations earlier-failures the-search confidence in-pytest",
    "recovery.md": "how-long-a-run-waits when-service-counts-as-lost",
    "schedules.md": "the-size-of-a-run load-and-conditions pacing",
    "search.md": "experiments priors rare-requests adding-a-schedule the-record",
    "test-runners.md": (
        "write-a-test gate-it recipes go-test junit vitest cargo with-a-compose-file tests-that-inject-no-faults"
    ),
    "verdicts.md": (
        "the-rule what-counts-as-evidence refusals-and-outages nodes-and-keys after-the-faults assumptions many-runs"
    ),
}
"""Released sections of the pages whose text has moved, as a whole or in part."""


def exists(link: str) -> bool:
    page, _, fragment = link.partition("#")
    moved = _manual.successor((DOCS / "moved.md").read_text(encoding="utf-8"), page.removesuffix(".md"), fragment)
    page, _, fragment = (moved or link).partition("#")
    return (DOCS / page).is_file() and (not fragment or fragment in pages.anchors(DOCS / page))


@pytest.mark.parametrize("link", RELEASED)
def test_a_link_that_a_release_printed_still_works(link: str) -> None:
    assert exists(link)


@pytest.mark.parametrize("page", SECTIONS)
def test_a_link_to_a_released_section_still_works(page: str) -> None:
    assert [anchor for anchor in SECTIONS[page].split() if not exists(f"{page}#{anchor}")] == []


def test_the_pages_that_the_source_names_exist() -> None:
    packages = ("checkers", "harness", "nemeses", "reports", "targets", "workloads")
    texts = (file.read_text(encoding="utf-8") for package in packages for file in (ROOT / package).rglob("*.py"))
    links = {link for text in texts for link in re.findall(r"(?<![\w/])docs/([\w/-]+\.md(?:#[\w-]+)?)", text)}
    assert links
    assert [link for link in links if not exists(link)] == []


def test_the_index_lists_every_page() -> None:
    listed = {DOCS / link for link in pages.links(DOCS / "contents.md")}
    present = {*DOCS.glob("*.md"), *DOCS.glob("*/README.md"), *DOCS.glob("reference/*.md")}
    assert present - listed == {DOCS / "README.md", DOCS / "contents.md", DOCS / "moved.md"}


def test_the_architecture_lists_every_optional_protocol() -> None:
    packages = ("checkers", "harness", "nemeses", "reports", "targets", "workloads")
    texts = (file.read_text(encoding="utf-8") for package in packages for file in (ROOT / package).rglob("*.py"))
    defined = {name for text in texts for name in re.findall(r"@runtime_checkable\nclass ([A-Z]\w+)", text)}
    section = (ROOT / "ARCHITECTURE.md").read_text().partition("\n### Optional protocols\n")[2].partition("\n## ")[0]
    assert set(re.findall(r"`([A-Z]\w+)`", section)) == defined
