"""The routes of the server and their handlers.

Handlers are synchronous functions that run in threads, so a slow read does not block other requests. Errors are shown
as a page with a one-sentence message.
"""

import math
import re
import time
from functools import partial
from typing import Any

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from splitbrain.harness.basics.errors import SplitbrainError
from splitbrain.harness.campaign.tables import targets_of
from splitbrain.harness.documents.commands import SMALLEST_RUN
from splitbrain.harness.gate.outline import outline as gate_outline
from splitbrain.reports.campaign.page import illustrated
from splitbrain.reports.serve import campaign_chart, download, gates, links, pair, trends
from splitbrain.reports.serve.campaigns import Campaigns
from splitbrain.reports.serve.commands import PAGE_GROUPS
from splitbrain.reports.serve.facts import RunFacts
from splitbrain.reports.serve.gate_page import saved_run
from splitbrain.reports.serve.index import Index, Snapshot
from splitbrain.reports.serve.judging import Judge
from splitbrain.reports.serve.live import Watcher
from splitbrain.reports.serve.query import Choices, Page, Query
from splitbrain.reports.serve.respond import away, broken, file, page, problem_page
from splitbrain.reports.serve.store import Missing, RunName, Store, named
from splitbrain.reports.serve.stored_runs import current_report
from splitbrain.reports.text import count

REPORT_BYTES_MAX = 64 << 20
LIVE_S, FIRST_LOOK_S, JUDGED_S = 2, 1, 2
"""How often a page reloads, in seconds.

`LIVE_S` applies to a live run, and `FIRST_LOOK_S` to the run list during indexing. `JUDGED_S` applies while a run is
being checked again.
"""

_KNOWN_WORDS = {"running": "running", "unfinished": "without a verdict", "unreadable": "unreadable"}


class Site:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.index = Index(store)
        self.campaigns = Campaigns(store)
        self.judge = Judge()
        self.watcher = Watcher(store)

    def warm(self) -> None:
        """Renders the list of runs once, so that the first request does not wait for template compilation."""
        page("runs", **self._listed(Query()))

    def close(self) -> None:
        self.index.close()
        self.judge.close()

    def application(self) -> Starlette:
        """Returns the ASGI application. The caller must wrap it in a `Guard`."""
        run = "/runs/{target}/{run}"
        routes = [
            Route("/", self.runs),
            Route("/trends", self.trends),
            Route("/compare", self.compare),
            Route("/gates", self.gates),
            Route("/gates/{name}", self.gate),
            Route("/campaigns", self.every_campaign),
            Route("/campaigns/{name}", self.campaign),
            Route(run, self.run),
            Route(f"{run}/live", self.live),
            Route(f"{run}/check", self.check, methods=["POST"]),
            Route(f"{run}/history.{{format}}", self.history),
            Route(f"{run}/folder.zip", self.archive),
            Route("/files/{target}/{run}/report.html", self.report),
            Route("/files/{target}/{run}/{smallest}/report.html", self.smallest_report),
            Route("/files/{page}", self.comparison),
        ]
        return Starlette(
            routes=routes,
            exception_handlers={SplitbrainError: problem_page, HTTPException: problem_page, Exception: broken},
        )

    def runs(self, request: Request) -> Response:
        return page("runs", **self._listed(Query.of(_fields(request))))

    def _listed(self, query: Query) -> dict[str, Any]:  # type: ignore[explicit-any]  # for a template
        snapshot, now_s = self.index.look(), time.time()
        choices = Choices.of(snapshot.runs, now_s)
        is_grouped = not (query.narrow or query.group or query.order) and query.sort == "time"
        return {
            "is_grouped": is_grouped,
            "refresh": FIRST_LOOK_S if snapshot.unread else None,
            "snapshot": snapshot,
            "query": query,
            **(_page_of_groups(snapshot, query) if is_grouped else _page_of_runs(snapshot, query, now_s)),
            "choices": choices,
            "now_s": now_s,
            "headline": _headline(snapshot, choices),
            "opening": partial(pair.opening, self.store),
            "root": str(self.store.root),
        }

    def run(self, request: Request) -> Response:
        """Serves the page of one run, with its verdict, claims and actions."""
        name, facts = self._run(request)
        job = self.judge.job("again", name)
        parts = ("report.html", "history.arrow", "plan.yaml")
        there = {part: self.store.has(name.target, name.run, part) for part in parts}
        return page(
            "run",
            refresh=JUDGED_S if job and job.open else None,
            run=facts,
            state=facts.state(time.time()),
            job=job,
            file=there,
            others=[one for one in self.index.look(0).runs if one.target == facts.target and one.name != name][:20],
        )

    def live(self, request: Request) -> Response:
        name, facts = self._run(request)
        state = facts.state(time.time())
        problem, progress, so_far = "", None, None
        try:
            progress = self.watcher.look(name)
            if state == "running":
                so_far = self.judge.so_far(name, self.store.sound(name))
        except SplitbrainError as refusal:
            problem = str(refusal)
        return page(
            "live",
            refresh=LIVE_S if state == "running" else None,
            run=facts,
            state=state,
            progress=progress,
            so_far=so_far,
            problem=problem,
        )

    def check(self, request: Request) -> Response:
        """Queues a job that checks a finished run again."""
        name, facts = self._run(request)
        if facts.state(time.time()) == "running":
            raise HTTPException(409, "the run cannot be checked again until it has finished")
        for part in ("plan.yaml", "history.arrow"):
            if not self.store.has(name.target, name.run, part):
                raise HTTPException(409, f"this run has no {part}, so it cannot be checked again")
        self.judge.again(name, self.store.sound(name))
        return RedirectResponse(links.run_address(name), 303)

    def report(self, request: Request) -> Response:
        name = _name(request)
        stored = self.store.read(name.target, name.run, "report.html", bytes_max=REPORT_BYTES_MAX)
        return file(current_report(self.store, name, stored))

    def smallest_report(self, request: Request) -> Response:
        """Serves the report of the smallest failing run, to which that of the recorded run links."""
        name, smallest = _name(request), request.path_params["smallest"]
        if not re.fullmatch(SMALLEST_RUN, smallest):
            raise Missing("there is no run, gate or page of that name")
        return file(self.store.read(name.target, name.run, smallest, "report.html", bytes_max=REPORT_BYTES_MAX))

    def comparison(self, request: Request) -> Response:
        name = named(request.path_params["page"])
        if not pair.is_page(name):
            raise Missing("no saved comparison has the requested name")
        return file(self.store.read(name, bytes_max=REPORT_BYTES_MAX))

    def history(self, request: Request) -> Response:
        name, format = _name(request), request.path_params["format"]
        if format not in download.FORMATS:
            raise Missing(f"supported history formats: {', '.join(download.FORMATS)}")
        pieces = download.history(self.store, name, format)
        return away(pieces, download.FORMATS[format], f"{name.target}-{name.run}.{format}")

    def archive(self, request: Request) -> Response:
        name = _name(request)
        return away(download.archive(self.store, name), "application/zip", f"{name.target}-{name.run}.zip")

    def trends(self, request: Request) -> Response:
        """Serves an overview of all claims over time, or the detailed trend of one claim."""
        fields, snapshot = _fields(request), self.index.look()
        target, claim = (fields.get(field, "")[:200] for field in ("target", "claim"))
        found = trends.trends(snapshot.runs, target, claim)
        return page(
            "trend" if claim and found else "trends",
            refresh=FIRST_LOOK_S if snapshot.unread else None,
            snapshot=snapshot,
            target=target,
            claim=claim,
            found=found[: trends.TRENDS_MAX],
            left_out=max(len(found) - trends.TRENDS_MAX, 0),
            targets=sorted({run.target for run in snapshot.runs}),
            strip=trends.strip,
            verdicts=trends.verdicts,
            availability=trends.availability,
        )

    def compare(self, request: Request) -> Response:
        """Serves the selected runs side by side. If no runs are selected, serves the list of saved comparisons."""
        chosen = list(dict.fromkeys(request.query_params.getlist("run")))
        if not chosen:
            return page("comparisons", pages=pair.pages(self.store), opening=partial(pair.opening, self.store))
        names = [RunName.of(str(one)) for one in chosen[: pair.RUNS_MAX + 1]]
        return page("pair", **pair.context(self.store, names))

    def gates(self, request: Request) -> Response:
        return page("gates", found=gates.every(self.store))

    def gate(self, request: Request) -> Response:
        found = gates.one(self.store, request.path_params["name"])
        outline = found.document and gate_outline(found.document)
        return page("gate", gate=found, outline=outline, address_of=self._address_of)

    def every_campaign(self, request: Request) -> Response:
        return page("campaigns", found=self.campaigns.every())

    def campaign(self, request: Request) -> Response:
        found = self.campaigns.one(request.path_params["name"])
        document = found.document and self.campaigns.with_findings(found.document)
        return page(
            "campaign",
            campaign=found,
            outline=document and illustrated(document),
            targets=document and targets_of(document),
            over_time=campaign_chart.over_time,
            address_of=self._address_of,
        )

    def _address_of(self, path: str, smallest: str) -> str:
        """Returns the address of a run's report, or "" if the run is gone."""
        name = saved_run(self.store, path)
        return links.evidence_address(self.store, name, smallest) if name else ""

    def _run(self, request: Request) -> tuple[RunName, RunFacts]:
        name = _name(request)
        return name, self.index.one(name)


def _page_of_groups(snapshot: Snapshot, query: Query) -> dict[str, object]:
    last = max(1, math.ceil(len(snapshot.groups) / PAGE_GROUPS))
    number = min(max(query.page, 1), last)
    return {
        "groups": snapshot.groups[(number - 1) * PAGE_GROUPS : number * PAGE_GROUPS],
        "page": Page(snapshot.runs, number, last, len(snapshot.runs)),
    }


def _page_of_runs(snapshot: Snapshot, query: Query, now_s: float) -> dict[str, object]:
    group = next((group for group in snapshot.groups if group.id == query.group), None)
    runs = group.runs if group else snapshot.runs if query.group in ("", "all") else ()
    return {"group": group, "page": Page.of(query.select(runs, now_s), query.page)}


def _name(request: Request) -> RunName:
    return RunName(named(request.path_params["target"]), named(request.path_params["run"]))


def _fields(request: Request) -> dict[str, str]:
    return {str(name): str(value) for name, value in request.query_params.items()}


def _headline(snapshot: Snapshot, choices: Choices) -> str:
    """Returns the heading of the run list, which counts all runs and the runs that failed or need attention."""
    if not snapshot.runs:
        return "No runs yet" if not snapshot.unread else "Reading the runs"
    states = choices.states
    parts = [f"{states['fail']:,} failed"] if states.get("fail") else []
    parts += [f"{states[state]:,} {words}" for state, words in _KNOWN_WORDS.items() if states.get(state)]
    return ", ".join([count(len(snapshot.runs), "run"), *parts])
