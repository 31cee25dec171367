"""Draws an outline as a page, with the macros of `templates/outline.html.j2`."""

from collections.abc import Callable, Sequence

from markupsafe import Markup

from splitbrain.harness.basics.outline import Chart, Outline
from splitbrain.reports.data import installed_version
from splitbrain.reports.page import STYLES, Shell, environment, render

AddressOf = Callable[[str, str], str]
"""Returns the address of a report, or "". It gets a run's directory, and the name of a smallest run in it, or ""."""


def no_address(_run: str, _smallest: str) -> str:
    return ""


def page(outline: Outline, address_of: AddressOf = no_address, styles: Sequence[str] = ()) -> str:
    """Returns a page that works offline. `styles` are the style sheets that its charts need."""
    version = installed_version()
    return render(
        "outline_page.html.j2",
        footer=f"splitbrain {version} - {outline.subject}",
        shell=Shell(styles=(*STYLES, "outline.css", *styles)),
        version=version,
        outline=outline,
        address_of=address_of,
    )


def chart(template: str, **context: object) -> Chart:
    return Chart(Markup(environment().get_template(template).render(context)))


def macro_chart(template: str, macro: str, *arguments: object) -> Chart:
    return Chart(Markup(getattr(environment().get_template(template).module, macro)(*arguments)))
