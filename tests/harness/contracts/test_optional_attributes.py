"""The base classes of plugins supply defaults, also to a plugin that does not derive from them."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain import Checker, Nemesis, Target, WireProtocol, Workload
from splitbrain.harness.basics.plugins import adapted
from splitbrain.harness.history.operation import ClientState

ROOT = Path(__file__).parents[3]
BASES = {
    "target": Target,
    "workload": Workload,
    "nemesis": Nemesis,
    "checker": Checker,
    "protocol": WireProtocol,
    "client": ClientState,
}


def test_an_attribute_has_the_plugins_current_value_or_its_default():
    plugin = SimpleNamespace(recovery_s=3.0)
    target = adapted(plugin, Target)
    assert (target.recovery_s, target.standalone, target.caveats(["n1"])) == (3.0, False, [])
    plugin.standalone = True
    assert target.standalone


def test_other_plugins_can_recognize_and_change_an_adapted_plugin():
    plugin = SimpleNamespace()
    workload = adapted(plugin, Workload)
    workload.retained = True
    assert plugin.retained
    assert isinstance(workload, SimpleNamespace)
    assert isinstance(workload, Workload)


@pytest.mark.parametrize("name", ["heal", "family"])
def test_a_required_member_has_no_default(name):
    with pytest.raises(AttributeError, match=f"SimpleNamespace.*{name}"):
        getattr(adapted(SimpleNamespace(), Nemesis), name)


def test_every_attribute_in_the_manual_has_a_default():
    section = (ROOT / "docs" / "api.md").read_text().partition("\n### Optional attributes\n")[2]
    rows = re.findall(r"^\| (\w+) \| (`.+?`) \|", section, re.MULTILINE)
    documented = [(kind, name) for kind, names in rows for name in re.findall(r"`(\w+)`", names)]
    assert len(documented) > 40
    assert [(kind, name) for kind, name in documented if not hasattr(BASES[kind], name)] == []
