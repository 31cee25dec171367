# mypy: disallow-any-explicit
"""Gets the profile of each target from the campaign's record, or else measures the target and records its profile."""

import hashlib
import re
from collections.abc import Sequence
from functools import partial

from splitbrain.harness.batch.runner import step_through
from splitbrain.harness.campaign.runner import Invocation
from splitbrain.harness.documents.campaign_record import ProfileEntry
from splitbrain.harness.search.goals import Errand
from splitbrain.harness.search.measuring import Batch, first_runs
from splitbrain.harness.search.profile import Profile
from splitbrain.harness.search.readings import Instruments, Readings
from splitbrain.harness.search.record import Record, Recorder
from splitbrain.harness.search.scripts import groups_of
from splitbrain.harness.search.space import SearchSpace

_IMAGE_ID = re.compile(r"sha256:[0-9a-f]{64}")


def stored_profiles(menus: Sequence[SearchSpace], record: Record) -> dict[str, Profile]:
    """Returns the latest profile of each target that was measured as it is now, by the target's name."""
    return {
        menu.target.name: profile
        for menu in menus
        for line in record.profiles
        if (line.get("target"), line.get("bounds")) == (menu.target.name, menu.bounds.to_json())
        and (profile := Profile.from_json(line.get("measured")))
        and _is_current(profile, line.get("settings"), menu)
        and not _has_capped_failover(profile, menu)
    }


def _has_capped_failover(profile: Profile, menu: SearchSpace) -> bool:
    """Returns whether an earlier release has measured a replicated system. It gave a failover only a few seconds."""
    return "failover_ending" not in profile.model_fields_set and bool(groups_of(menu, profile))


def _is_current(profile: Profile, settings: str | None, menu: SearchSpace) -> bool:
    """Returns whether a profile describes a target. Without a hash of the settings, its roles must still exist."""
    if settings is not None:
        return settings == _settings(menu)
    ends = (role for dependency in profile.dependencies for role in (dependency.caller, dependency.callee))
    members = (role for group in profile.groups or () for role in group)
    roles = {*ends, *members, *profile.writers}
    return menu.system is None or roles <= {node.role for node in menu.system.nodes}


def _settings(menu: SearchSpace) -> str:
    """Returns a hash of the target's options, such as the services of a compose file.

    The IDs of images are omitted, so that a campaign continues its search after each new build.
    """
    text = _IMAGE_ID.sub("", repr(menu.target.options))
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:12]


def completed_profiles(
    menus: Sequence[SearchSpace], recorder: Recorder, runner: Invocation, first_seed: int, *, again: bool = False
) -> dict[str, Profile]:
    """Returns the profiles, after those of the targets' first runs that no earlier invocation has finished.

    With `again`, a simulated target gets all of them. Real runs are not cached, and would never get any further.
    """

    def readings_of(menu: SearchSpace, batch: Batch) -> Sequence[Readings | None]:
        profiles[menu.target.name] = batch.known  # without an estimate, a run that overruns would not be ended
        if batch.is_trial:
            rejected = Readings(menu.system_with(1), is_flawless=False, wall_s=0)
            return runner.try_out(batch.plans, Instruments, rejected)
        errands = [Errand(plan, intent=intent) for plan, intent in zip(batch.plans, batch.intents, strict=True)]
        return runner.measure(errands, Instruments)

    runner.profiles = profiles = stored_profiles(menus, recorder.read())
    for menu in menus:
        known = profiles.get(menu.target.name)
        if known and again and menu.bounds.cluster == "sim":
            known = Profile(first_seed=known.first_seed)
        elif known and not known.pending:
            continue
        batches = first_runs(menu, known or Profile(first_seed=first_seed))
        profile = step_through(batches, partial(readings_of, menu))
        profiles[menu.target.name] = profile
        if profile.services and profile != known and not runner.has_mistake:
            entry: ProfileEntry = {
                "target": menu.target.name,
                "bounds": menu.bounds.to_json(),
                "measured": profile.to_json(),
                "settings": _settings(menu),
            }
            recorder.append({"profile": entry})
    return profiles
