"""Claims files: what they say, and every kind of mistake told with its line."""

from pathlib import Path

import pytest

from splitbrain.harness.basics.errors import PlanError
from splitbrain.harness.gate.claims_file import Case, load
from splitbrain.harness.plans.experiment import resolve

HEAD = "claims:\n"


def cases(folder: Path, text: str) -> list[Case]:
    file = folder / "claims.yaml"
    file.write_text(text)
    return load(file)


def test_a_claim_becomes_a_case_with_its_line_and_its_plan(tmp_path: Path) -> None:
    text = "# promises\ndefaults: {time: 12s, seeds: 7}\nclaims:\n  - {id: a, target: raft, expect: linearizable}\n"
    [case] = cases(tmp_path, text)
    assert (case.name, case.line, case.wanted, case.plan.time, case.plan.seed) == ("a", 4, 7, 12.0, 0)
    assert case.where.endswith("claims.yaml:4")
    assert case.expect.name == "linearizable"


def test_targets_and_lists_of_nemeses_multiply(tmp_path: Path) -> None:
    text = HEAD + "  - {id: a, target: [raft, paxos], nemeses: [[partition], [kill, pause]], expect: linearizable}\n"
    assert [case.name for case in cases(tmp_path, text)] == [
        "a/raft/partition",
        "a/raft/kill+pause",
        "a/paxos/partition",
        "a/paxos/kill+pause",
    ]


def test_confidence_sets_the_number_of_runs_unless_the_claim_gives_one(tmp_path: Path) -> None:
    text = (
        "defaults: {seeds: 3}\nclaims:\n"
        "  - {id: a, target: raft, expect: linearizable, confidence: 0.99}\n"
        "  - {id: b, target: raft, expect: linearizable, confidence: 0.99, rate: 0.5}\n"
        "  - {id: c, target: raft, expect: linearizable, confidence: 0.99, seeds: 4}\n"
        "  - {id: d, target: raft, expect: linearizable}\n"
    )
    assert [case.wanted for case in cases(tmp_path, text)] == [90, 7, 4, 3]


def test_a_package_of_faults_is_taken_apart_once_for_all(tmp_path: Path) -> None:
    [case] = cases(tmp_path, HEAD + "  - {id: a, target: raft, nemeses: [standard], expect: linearizable}\n")
    assert case.plan.families == ["partition", "kill", "pause", "clock"]


MISTAKES = {
    "no target of that name": ("{id: a, target: rafft, expect: linearizable}", 2, "did you mean raft?"),
    "no workload of that name": ("{id: a, target: raft, workload: regster, expect: x}", 2, "did you mean register?"),
    "no nemesis of that name": ("{id: a, target: raft, nemeses: [partitions], expect: x}", 2, "did you mean partition"),
    "no cluster of that name": ("{id: a, target: raft, cluster: simm, expect: x}", 2, "did you mean sim?"),
    "nothing of that name to expect": ("{id: a, target: raft, expect: linear}", 2, "expected one of"),
    "an option its checker refuses": ("{id: a, target: raft, expect: {availability: {mn: 1}}}", 2, "mn"),
    "an option its workload refuses": ("{id: a, target: raft, workload: {register: {kees: 1}}, expect: x}", 2, "kees"),
    "a field that does not exist": ("{id: a, target: raft, expct: x, expect: x}", 2, "expected one of target"),
    "only an expectation, and no default target": ("linearizable", 2, "missing target"),
    "no expectation": ("{id: a, target: raft}", 2, "'claims.0.expect' is missing"),
    "no target": ("{id: a, expect: linearizable}", 2, "missing target"),
    "an id of other characters": ("{id: 'a b', target: raft, expect: linearizable}", 2, "expected letters"),
    "a duration without a unit": ("{id: a, target: raft, time: 5 parsecs, expect: linearizable}", 2, "not a duration"),
    "too many nodes": ("{id: a, target: raft, nodes: 1000, expect: linearizable}", 2, "100"),
    "no runs at all": ("{id: a, target: raft, seeds: 0, expect: linearizable}", 2, "seeds"),
    "certainty": ("{id: a, target: raft, confidence: 1, expect: linearizable}", 2, "confidence"),
    "a workload the target does not serve": (
        "{id: a, target: crdt, workload: lock, expect: linearizable}",
        2,
        "no client",
    ),
    "a nemesis named twice": ("{id: a, target: raft, nemeses: [kill, kill], expect: linearizable}", 2, "named twice"),
    "an expectation that is none": ("{id: a, target: raft, expect: 7}", 2, "invalid expectation 7"),
}


@pytest.mark.parametrize("entry, line, words", MISTAKES.values(), ids=MISTAKES)
def test_a_mistake_is_told_with_file_and_line(tmp_path: Path, entry: str, line: int, words: str) -> None:
    with pytest.raises(PlanError) as told:
        cases(tmp_path, f"{HEAD}  - {entry}\n")
    assert f"claims.yaml:{line}: " in str(told.value)
    assert words in str(told.value)


def test_every_mistake_is_told_at_once_in_the_order_of_lines(tmp_path: Path) -> None:
    text = HEAD + (
        "  - {id: a, target: raft, expect: linearizable}\n"
        "  - {id: b, target: raftt, expect: linearizable}\n"
        "  - id: a\n    target: raft\n    expect: lin\n"
    )
    with pytest.raises(PlanError) as told:
        cases(tmp_path, text)
    lines = str(told.value).splitlines()
    assert [line.split(":")[1] for line in lines] == ["3", "4", "6"]
    assert "first used on line 2" in lines[1]
    assert told.value.line == 3


@pytest.mark.parametrize(
    ("defaults", "words"),
    [
        ("{target: raft, workload: {register: {kees: 1}}}", "defaults: register has no option 'kees'"),
        ("{target: raft, nemeses: [{partition: {grudes: [ring]}}]}", "defaults: partition has no option 'grudes'"),
        ("{target: raft, cluster: {sim: {latncy: 1}}}", None),
        ("{target: {raft: {elction: 1}}}", "defaults: raft has no option 'elction'"),
    ],
)
def test_a_mistake_that_claims_inherit_is_reported_once(tmp_path: Path, defaults: str, words: str | None) -> None:
    text = f"defaults: {defaults}\nclaims:\n  - {{id: a, expect: linearizable}}\n  - {{id: b, expect: linearizable}}\n"
    if words is None:  # options of clusters are looked at when one is made
        assert len(cases(tmp_path, text)) == 2
        return
    with pytest.raises(PlanError) as refused:
        cases(tmp_path, text)
    [line] = str(refused.value).splitlines()
    assert f"claims.yaml:1: {words}" in line


def test_a_claim_that_does_not_fit_the_defaults_is_reported_at_the_claim(tmp_path: Path) -> None:
    with pytest.raises(PlanError, match=r"claims.yaml:3: a: target 'crdt' has no client for workload 'lock'"):
        cases(tmp_path, "defaults: {workload: lock}\nclaims:\n  - {id: a, target: crdt, expect: linearizable}\n")


def test_cases_that_differ_in_options_alone_have_names_that_do(tmp_path: Path) -> None:
    targets = "[raft, {name: raft, bug: votes-twice}, paxos]"
    nemeses = "[[partition], [{name: partition, interval: 2s}]]"
    text = f"{HEAD}  - {{id: a, target: {targets}, nemeses: {nemeses}, expect: linearizable}}\n"
    assert [case.name for case in cases(tmp_path, text)] == [
        "a/raft/partition",
        "a/raft/partition(interval=2s)",
        "a/raft(bug=votes-twice)/partition",
        "a/raft(bug=votes-twice)/partition(interval=2s)",
        "a/paxos/partition",
        "a/paxos/partition(interval=2s)",
    ]


def test_a_mistake_in_the_defaults_is_told_there(tmp_path: Path) -> None:
    with pytest.raises(PlanError, match=r"claims.yaml:1: .*no target is called 'raftt'"):
        cases(tmp_path, "defaults: {target: raftt}\nclaims:\n  - {id: a, expect: linearizable}\n")


@pytest.mark.parametrize(
    "text", ["", "[]", "claims: []", "claims: {}", "claims: [1]", "a: b", "claims: [", "x: &a [*a]", "\x00"]
)
def test_what_is_no_claims_file_is_refused_in_one_message(tmp_path: Path, text: str) -> None:
    with pytest.raises(PlanError, match=r"claims\.yaml"):
        cases(tmp_path, text)


def test_a_missing_file_is_told() -> None:
    with pytest.raises(PlanError, match="cannot be read"):
        load(Path("nowhere.yaml"))


CLAIMS_IN_EVERY_FORM = """\
claims:
  - linearizable
  - {availability: {min: 0.5}}
  - {expect: {lost-writes: 0}, workload: register, nemeses: [partition, kill]}
  - {id: never-stale, expect: {staleness: 5ms}}
"""


def test_a_claims_file_and_a_target_file_accept_the_same_list(tmp_path: Path) -> None:
    client = "client: {python: client.py:Client, workloads: [register]}\n"
    (tmp_path / "client.py").write_text("class Client: ...\n")
    (tmp_path / "kv.yaml").write_text(f"command: sleep 1\n{client}{CLAIMS_IN_EVERY_FORM}")
    of_gate = cases(tmp_path, f"defaults: {{target: kv.yaml}}\n{CLAIMS_IN_EVERY_FORM}")
    of_target = resolve(of_gate[0].plan).target.claims
    assert [case.claim for case in of_gate] == ["linearizable", "availability", "lost-writes", "never-stale"]
    assert [claim.id for claim in of_target] == ["linearizable", "availability", "lost_writes", "never-stale"]
    assert [case.expect.options for case in of_gate] == [claim.expect.options for claim in of_target]


@pytest.mark.parametrize(
    ("claims", "names"),
    [
        (["target: raft", "target: paxos"], ["raft", "paxos"]),
        (["target: [raft, paxos]"], ["raft", "paxos"]),
        (["target: [raft, paxos]", "target: quorum"], ["raft", "paxos", "quorum"]),
        (["target: 'quorum:n=3'", "target: 'quorum:n=5'"], ["quorum(n=3)", "quorum(n=5)"]),
        (["target: raft", "target: raft, nemeses: [kill]"], ["no-faults", "kill"]),
        (["target: raft", "target: raft, nemeses: [kill]", "target: paxos"], ["raft/no-faults", "raft/kill", "paxos"]),
        (["target: raft, workload: register", "target: raft, workload: read-write"], ["register", "read-write"]),
    ],
)
def test_claims_of_one_checker_are_named_by_what_differs(tmp_path: Path, claims: list[str], names: list[str]) -> None:
    loaded = cases(tmp_path, HEAD + "".join(f"  - {{expect: linearizable, {claim}}}\n" for claim in claims))
    assert [case.name for case in loaded] == [f"linearizable/{name}" for name in names]
    assert {case.claim for case in loaded} == {"linearizable"}


def test_a_default_id_that_is_unique_has_no_target(tmp_path: Path) -> None:
    text = HEAD + "  - {target: raft, expect: linearizable}\n  - {target: quorum, expect: {not: linearizable}}\n"
    assert [case.name for case in cases(tmp_path, text)] == ["linearizable", "not-linearizable"]


def test_two_claims_that_differ_only_in_other_fields_need_ids(tmp_path: Path) -> None:
    text = "defaults: {target: raft}\nclaims:\n  - linearizable\n  - {expect: linearizable, nodes: 3}\n"
    with pytest.raises(PlanError, match=r"claims.yaml:4: this claim and that on line 3 would both be named .*own `id`"):
        cases(tmp_path, text)


def test_a_claim_that_is_named_after_its_checker_is_named_once(tmp_path: Path) -> None:
    with pytest.raises(PlanError, match=r"claims.yaml:2: recovers: share must be"):
        cases(tmp_path, HEAD + "  - {id: recovers, target: raft, nemeses: [kill], expect: {recovers: {share: 2}}}\n")


def test_a_missing_target_file_has_the_line_that_names_it(tmp_path: Path) -> None:
    with pytest.raises(PlanError, match=r"claims\.yaml:2: target: there is no file .*gone\.yaml"):
        cases(tmp_path, "defaults:\n  target: gone.yaml\nclaims: [{target: raft, expect: linearizable}]")


def test_unknown_and_unsuitable_expectations_get_the_same_choices(tmp_path: Path) -> None:
    with pytest.raises(PlanError) as caught:
        cases(tmp_path, "defaults: {target: raft, workload: set}\nclaims: [nonsense, siblings]")
    unknown, unsuitable = (line.partition("expected one of ")[2] for line in str(caught.value).splitlines())
    assert unknown == unsuitable.partition(";")[0]
    assert "no-crash" in unknown
