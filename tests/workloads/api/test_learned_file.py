"""The learned file reads back as it was written, and a wrong correction gets a message with its line."""

from pathlib import Path

import pytest

from splitbrain.harness.basics.errors import PlanError
from splitbrain.workloads.api.learned import file
from tests.workloads.api.services import Collection, Service

TEXT = """\
resources:
  /orgs:
    create: {request: POST /orgs, body: {name: sb<n>}}
    read: GET /orgs/<sent.name>
    mark: {place: name, reads: sb<n>}
  /teams:
    parents: {org: /orgs}
    create: {request: POST /orgs/<org.sent.name>/teams, body: {title: sb<n>}}
    read: GET /teams/<got.id>
    mark: {place: title, reads: sb<n>}
    list:
      request: GET /teams
      mark: {place: title, reads: sb<n>}
      longest: 6
      paging: {kind: page, parameter: page}
"""


def test_round_trip():
    learned = Service(Collection("/orgs", paging="cursor"), Collection("/orgs/{org}/teams", update="PUT")).learned()
    assert file.loads(file.dumps(learned), "api.yaml") == learned
    assert "    read: GET /orgs/<got.id>\n" in file.dumps(learned)


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_saved_on_windows(tmp_path, encoding):
    (tmp_path / "api.yaml").write_text(TEXT, encoding=encoding, newline="\r\n")
    assert file.read(tmp_path / "api.yaml") == file.loads(TEXT, "api.yaml")


@pytest.mark.parametrize(
    ("right", "wrong", "line", "message"),
    [
        ("GET /teams/<", "GET http://other.example/<", 9, "a path without a host"),
        ("GET /teams/<", "GET //other.example/<", 9, "a path without a host"),
        ("<got.id>", "<gto.id>", 9, "expected a placeholder such as <n>, <sent.name> or <got.id>, read '<gto.id>'"),
        ("<got.id>", "{id}", 9, "read '{id}'"),
        ("<org.sent", "<orgs.sent", 6, "did you mean"),
        ("{org: /orgs}", "{org: /users}", 1, "/teams has the parent /users, which is not in `resources`"),
        ("{title: sb<n>}", "{title: fixed}", 6, "`create` needs <n>"),
        ("{title: sb<n>}", "{title: sb<n>, id: <got.id>}", 6, "cannot use <got.id>"),
        ("longest: 6", "longest: many", 14, "read 'many'"),
        ("longest: 6", "longest: 6\n      eventul: true", 15, "did you mean"),
        (", parameter: page", "", 15, "needs `parameter`"),
        ("    read: GET /teams/<got.id>\n", "", 6, "'resources./teams.read' is missing"),
        (TEXT, "", 1, "delete the file to learn the API again"),
    ],
)
def test_a_wrong_correction(right, wrong, line, message):
    with pytest.raises(PlanError) as caught:
        file.loads(TEXT.replace(right, wrong), "api.yaml")
    assert caught.value.line == line
    assert message in str(caught.value)


def test_the_example_in_the_manual():
    page = (Path(__file__).parents[3] / "docs" / "openapi.md").read_text()
    example = page.partition("### The learned file\n\n```yaml\n")[2].partition("```")[0]
    assert file.loads(example, "openapi.md").ancestors("/orgs/{org}/teams") == ["/orgs"]
