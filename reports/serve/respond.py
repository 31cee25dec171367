"""Constructors for the server's responses: pages, saved files, downloads and errors."""

import re
from collections.abc import Iterator

from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response, StreamingResponse

from splitbrain.reports.data import installed_version
from splitbrain.reports.page import SCRIPT, STYLES, Shell, render
from splitbrain.reports.serve import links, times
from splitbrain.reports.serve.guard import report_policy
from splitbrain.reports.serve.store import Missing

SHELL = Shell(
    styles=(*STYLES, "serve/serve.css", "outline.css", "campaign/campaign.css"),
    scripts=(SCRIPT, "serve/serve.js"),
    allows="form-action 'self'; connect-src 'self'",
)


def page(template: str, *, status: int = 200, refresh: int | None = None, **context: object) -> Response:
    """Renders a page. If `refresh` is set, the page reloads after that many seconds."""
    text = render(
        f"serve/{template}.html.j2",
        footer="splitbrain serve",
        shell=SHELL,
        version=installed_version(),
        refresh=refresh,
        links=links,
        times=times,
        **context,
    )
    return HTMLResponse(text, status)


def file(content: bytes) -> Response:
    """Returns a sandboxed response for an HTML file from the runs directory."""
    return HTMLResponse(content, headers={"content-security-policy": report_policy()})


def away(pieces: Iterator[bytes], kind: str, name: str) -> Response:
    """Returns a streamed download with the given media type and file name."""
    plain = re.sub(r"[^A-Za-z0-9._-]+", "_", name)
    return StreamingResponse(
        pieces, media_type=kind, headers={"content-disposition": f'attachment; filename="{plain}"'}
    )


def problem_page(_request: Request, problem: Exception) -> Response:
    """Returns the error page for an invalid request or a missing resource."""
    status = problem.status_code if isinstance(problem, HTTPException) else 404 if isinstance(problem, Missing) else 422
    why = problem.detail if isinstance(problem, HTTPException) else str(problem)
    return page("problem", status=status, why=why, code=status)


def broken(_request: Request, _problem: Exception) -> Response:
    """Returns the error page for an unexpected exception."""
    return page("problem", status=500, why="internal error; see the server's terminal for details", code=500)
