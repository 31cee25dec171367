"""Reads the IDs in the message of a violation, and the words of any text."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from splitbrain.harness.contracts.checker import Anomaly
from splitbrain.harness.test_output.logs import failed_checks
from splitbrain.harness.test_output.results import SEPARATOR
from splitbrain.harness.timeline.entries import RANDOM_WORD, SOURCE_LINE

_CHARS_MAX = 1000
_IDS_MAX = 4
_SERIAL_DIGITS_MAX = 5

_TOKEN = re.compile(r"\w+(?:-\w+|(?<=\d)[.:]\d\w*)*")
_MEASURE = re.compile(r"\d+[.:]\d|\d+ ?(?:m?s|seconds|times|bytes)\b|\d{4}-\d\d-\d\d")
_EXIT_STATUS = re.compile(r"(?<=exited with status) \d+")
_NOUN = re.compile(r"([A-Za-z_]+)['\"]?[ :=#/]{1,2}$")
_COUNT = re.compile(r"(?<![su])(?<![Ii][Dd])s(?:: ?|=)$")  # as in "wrong prices: 1"
_CLUE_WORD = re.compile(r"[a-z]{3,}")
_FILLERS = frozenset({"the", "and", "are", "not", "for", "but", "from", "with", "failed", "assert", "error"})


@dataclass(frozen=True, slots=True)
class Clue:
    """A possible ID, with the `words` of its failure.

    A number in a sentence counts as an ID only in calls that have the same `noun`, as in "order 17".
    """

    id: str
    noun: str
    words: frozenset[str]

    @property
    def is_serial(self) -> bool:
        """Whether the ID is a small number, which may also be a quantity or the ID of something else."""
        return self.id.isdecimal() and len(self.id) <= _SERIAL_DIGITS_MAX

    @property
    def label(self) -> str:
        return f"{self.noun} {self.id}".lstrip()


def clues_of(anomaly: Anomaly) -> list[Clue]:
    """Returns the possible IDs, the most likely first."""
    details = anomaly.details
    if "test" in details:  # the log may be that of the whole command, with the failures of other tests
        title = str(details["test"]).rpartition(SEPARATOR)[2]
        own = (line for line in failed_checks(map(str, details.get("log") or ())) if title in line)
        lines = [anomaly.message.partition(" s: ")[2], *own]
    elif "command" in details:
        lines = [anomaly.message.partition(" s: ")[2], *failed_checks(map(str, details.get("log") or ()))]
    elif "message" in details:
        lines = [f"{details['message']} {details.get('details', '')}"]
    else:
        lines = [anomaly.message]
    texts = (_EXIT_STATUS.sub("", SOURCE_LINE.sub("", line[:_CHARS_MAX])) for line in dict.fromkeys(lines))
    return [clue for text in texts for clue in _clues_in(text)][:_IDS_MAX]


def _clues_in(line: str) -> Iterator[Clue]:
    for token in _TOKEN.finditer(line):
        before, after = line[: token.start()], line[token.end() :]
        is_quoted = before.endswith(("'", '"')) and after.startswith(before[-1]) and after[1:2] != ":"
        is_id = is_quoted or any(map(str.isdigit, token[0])) or RANDOM_WORD.match(line, token.start())
        if not is_id or _MEASURE.match(line, token.start()):
            continue
        clue = Clue(token[0], "", words_in(line) - _FILLERS)
        if not clue.is_serial or is_quoted or before.endswith(("[", "(", "{")):
            yield clue
        elif (noun := _NOUN.search(before)) and not _COUNT.search(before):
            yield Clue(clue.id, word_stem(noun[1]), clue.words)


def token_pattern(token: str) -> re.Pattern[str]:
    """Matches a token, unless it is a part of a longer word or number."""
    return re.compile(rf"(?<!\w)(?<!\d[-.:]){re.escape(token)}(?!\w|[-.:]\d)")


def tokens_in(text: str) -> list[str]:
    return _TOKEN.findall(text)


def words_in(text: str) -> frozenset[str]:
    return frozenset(map(word_stem, _CLUE_WORD.findall(text.lower())))


def word_stem(name: str) -> str:
    """Returns `order` for `orders`, `order_id` and `orderId`. Returns nothing for `id`."""
    noun = re.sub(r"(?:^id|^ID|_id|Id|ID)s?$", "", name).lower()
    return re.sub(r"(?<=ss)es$|(?<!s)s$", "", noun)
