"""The network messages that were sent around the time of each violation, as stored in a run directory.

The *scene* of a violation consists of the keys and the time span of the operations in its counterexample, with a margin
before and after. At most `MESSAGES_MAX` messages are saved per scene, to bound memory and disk use. Messages that
mention a key of the scene have priority, and a few other messages are added for context. In both groups, messages sent
closest to the start or end of an operation are preferred. The number of omitted messages is also saved.

`messages.jsonl` has one JSON object per line. The first is `{"format": 1}`, with a `why` if no messages follow. Each
scene starts with `{"scene": 0, "type", "key", "ops", "start_ns", "end_ns", "left_out"}`, where `type`, `key` and `ops`
identify the violation. Its messages follow in sending order, as `{"scene": 0, "source", "dest", "sent_ns", "ended_ns",
"fate", "faults", "type", "body", "cut", "about", "process"}`.

Times are nanoseconds since the run began. `body` is JSON text, and `cut` is true if it was truncated to
`BODY_CHARS_MAX` characters. `about` is true if the message mentions a key of the scene. `process` is the client's
process, or null between nodes. `fate` is a `Fate`, and `faults` lists the ids of the faults that dropped the message.
"""

from splitbrain.harness.judging.messages.conversation import SCENES_MAX, Conversation, Heard, lines
from splitbrain.harness.judging.messages.message import BODY_CHARS_MAX, Fate, Message
from splitbrain.harness.judging.messages.observer import MessageObserver, MessageRecorder
from splitbrain.harness.judging.messages.payloads import decoded
from splitbrain.harness.judging.messages.scene import MARGIN_NS, Scene
from splitbrain.harness.judging.messages.tap import MESSAGES_MAX, OTHERS_MAX, Kept, Tap, Tapped
from splitbrain.harness.judging.messages.topic import Topic
from splitbrain.harness.judging.messages.transcript import Transcript, readable

__all__ = [
    "BODY_CHARS_MAX",
    "MARGIN_NS",
    "MESSAGES_MAX",
    "OTHERS_MAX",
    "SCENES_MAX",
    "Conversation",
    "Fate",
    "Heard",
    "Kept",
    "Message",
    "MessageObserver",
    "MessageRecorder",
    "Scene",
    "Tap",
    "Tapped",
    "Topic",
    "Transcript",
    "decoded",
    "lines",
    "readable",
]
