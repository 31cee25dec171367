"""Gets the profile of each target from the campaign's record, or else measures the target and records its profile."""

from __future__ import annotations

from collections.abc import Sequence

from splitbrain.harness.batch.campaign.measuring import measure
from splitbrain.harness.batch.campaign.profile import Profile
from splitbrain.harness.batch.campaign.record import Record, Recorder
from splitbrain.harness.batch.campaign.runner import Runner
from splitbrain.harness.batch.campaign.search_space import SearchSpace


def stored(menus: Sequence[SearchSpace], record: Record) -> dict[str, Profile]:
    """Returns the latest profile of each target that was measured within the same bounds, by the target's name."""
    return {
        menu.target.name: profile
        for menu in menus
        for line in record.profiles
        if (line.get("target"), line.get("bounds")) == (menu.target.name, menu.bounds.to_json())
        and (profile := Profile.from_json(line.get("measured")))
    }


def completed(menus: Sequence[SearchSpace], recorder: Recorder, runner: Runner, first_seed: int) -> dict[str, Profile]:
    """Returns the stored profiles, after measuring the other targets. An incomplete profile is not stored."""
    profiles = stored(menus, recorder.read())
    for menu in (one for one in menus if one.target.name not in profiles):
        unfinished = runner.unfinished
        profiles[menu.target.name] = profile = measure(menu, first_seed, runner.measure, runner.try_out)
        if runner.unfinished == unfinished:
            line = {"target": menu.target.name, "bounds": menu.bounds.to_json(), "measured": profile.to_json()}
            recorder.append({"profile": line})
    return profiles
