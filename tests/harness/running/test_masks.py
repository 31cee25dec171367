"""Masks hide what a system repeats of its secrets, and can be removed without a trace."""

from __future__ import annotations

import base64
import html
import json
import re
import shlex
from urllib.parse import quote

import markupsafe
import pytest
from hypothesis import given
from hypothesis import strategies as st

from splitbrain.harness.running.planning._secrets.masks import Masks

KEY = 'sk_9f+/2 "Qz~>?w7\\Lm41x'
WORDS = st.sampled_from(
    ["postgres", "secret", "PASSWORD", "true", "1", "$", "${", "}", "\\", "...", KEY, KEY[:12], KEY[-13:]]
)
MASKS = st.sampled_from(["${A}", "$\\{A}", "${PASSWORD|hex}", "${A[0:3]}", " " * 60, "\n"])


@given(st.lists(WORDS | st.text(max_size=12), min_size=2, max_size=2), st.lists(WORDS | MASKS | st.text(max_size=3)))
def test_decoding_restores_any_text(values: list[str], pieces: list[str]) -> None:
    masks, text = Masks(dict(zip(["A", "PASSWORD"], values, strict=True))), "".join(pieces)
    assert masks.decode(masks.encode(text)) == text
    assert masks.decode(masks.encode_record({"log": [text], "status": text})) == {"log": [text], "status": text}


@pytest.mark.parametrize(
    "shown",
    [
        *(KEY, json.dumps(KEY), repr(KEY), quote(KEY, safe=""), KEY.encode().hex()),
        *(base64.b64encode(f"{user}:{KEY}".encode()).decode() for user in ("a", "ab", "abc")),
        base64.urlsafe_b64encode(f"{KEY}!".encode()).decode(),
        *("x" * 60 + KEY[:15], "x" * 60 + KEY[:15] + "... more", KEY[5:] + "x" * 60),
    ],
)
def test_encoded_and_truncated_forms(shown: str) -> None:
    masks = Masks({"A": KEY})
    masked = masks.encode(shown)
    assert "${A" in masked and len(masked.replace("x", "")) <= 25
    assert masks.decode(masked) == shown
    assert masks.hide(masked) == masked


def test_parts_of_a_value() -> None:
    masks = Masks({"URL": "db://me:hunter22@db/x", "FILE": "# note\nuser = me\ntoken: 'f00ba4-1'\nMIIEvQIBADAN\n"})
    assert masks.hide("hunter22 f00ba4-1 MIIEvQIBADAN me") == "${URL[8:16]} ${FILE[25:33]} ${FILE[35:47]} me"


def test_a_word_is_masked_only_where_it_stands_alone() -> None:
    masks = Masks({"A": "secret"})
    assert masks.hide("/run/secrets: -psecret, secret") == "/run/secrets: -p${A}, ${A}"


@pytest.mark.parametrize("value", ["1", "true", "INFO", "5432", "localhost", "postgres", ""])
def test_common_and_public_values_are_not_masked(value: str) -> None:
    assert Masks({"A": value}, public="image\npostgres:17").hide(f"is {value}") == f"is {value}"


def test_the_keywords_of_records_stay() -> None:
    record = {"applied": "applied", "status": "applied", "log": ["applied"], "other": "was applied"}
    assert Masks({"A": "applied"}).encode_record(record) == record | {"log": ["${A}"], "other": "was ${A}"}


PASSWORD = "Plum&Tree's-4471<x \"é/$"


@pytest.mark.parametrize(
    "shown",
    [
        "+ true 'Plum&Tree'\\''s-4471<x \"é/$'",  # set -x
        shlex.quote(PASSWORD),
        'declare -x A="Plum&Tree\'s-4471<x \\"é/\\$"',
        "Plum\\&Tree\\'s-4471\\<x\\ \\\"é/\\$",  # printf %q
        html.escape(PASSWORD),
        html.escape(PASSWORD, quote=False),
        str(markupsafe.escape(PASSWORD)),
        "ALTER USER me PASSWORD 'Plum&Tree''s-4471<x \"é/$'",
        '"Plum\\u0026Tree\'s-4471\\u003cx \\"é/$"',  # Go's encoding/json
        json.dumps(json.dumps(PASSWORD)),
        json.dumps(PASSWORD, ensure_ascii=False),
        repr(PASSWORD.encode()),
        re.escape(PASSWORD),
    ],
)
def test_common_escapes(shown: str) -> None:
    masks = Masks({"A": PASSWORD})
    masked = masks.encode(shown)
    assert "Plum" not in masked and "4471" not in masked
    assert masks.decode(masked) == shown


@pytest.mark.parametrize("ellipsis", ["...", "…", "[...]", " ... ", "'...'"])
def test_both_sides_of_an_ellipsis(ellipsis: str) -> None:
    token = "Qm7vXk2LpR9sTw4ZbN6cYd3HfJ8gKa5E"
    masks, shown = Masks({"A": token}), f"assert '{token[:12]}{ellipsis}{token[-13:]}' == 'me'"
    assert masks.encode(shown) == f"assert '${{A[0:12]}}{ellipsis}${{A[19:32]}}' == 'me'"
    assert masks.decode(masks.encode(shown)) == shown
