"""Timelines: no post is lost, clients see their own posts, and posts are listed in real-time order.

The key identifies a user's timeline. `post` takes an id, and `read` returns the list of ids, oldest first (see
`checkers.feed`).

    {process 0, ok, post, key 3, 7}     {process 0, ok, read, key 3, []}        the client's own post is missing
    {process 0, ok, post, key 3, 8}     {process 1, ok, read, key 3, [8, 7]}    7 was posted before 8
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar

from splitbrain.checkers.common.collection import count
from splitbrain.checkers.common.findings import Findings, at
from splitbrain.checkers.common.requests import Request
from splitbrain.checkers.feed import Entry, Feed, NothingLost
from splitbrain.harness.contracts.checker import Budget, Checker, Result

if TYPE_CHECKING:
    from splitbrain.harness.history.history import History


class NoLostPost(NothingLost):
    """Timelines: no acknowledged post is lost or duplicated, and every post shown was really made."""

    name: ClassVar[str] = "no_lost_post"
    noun: ClassVar[str] = "post"
    provisional_anomalies = ("lost-post",)
    add: ClassVar[str] = "post"
    figures: ClassVar[Mapping[str, str]] = {
        "acknowledged posts lost": "lost_post",
        "posts doubled": "doubled_post",
    }
    totals: ClassVar[Mapping[str, str]] = {"acknowledged posts lost": "acknowledged", "posts doubled": "entries"}
    measures: ClassVar[Mapping[str, Sequence[str]]] = {"lost_writes": ("lost_post",)}


class OwnPostsSeen(Checker):
    """Timelines: once a post is acknowledged, its author sees the post on the timeline (read your writes)."""

    figures: ClassVar[Mapping[str, str]] = {"own posts not seen": "own_post_missing"}
    totals: ClassVar[Mapping[str, str]] = {"own posts not seen": "acknowledged"}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks that clients read their own posts. Each missing post is reported once.

        `stats` has `posts`, `acknowledged`, `reads_after_own_post` and `own_post_missing`. The result is inconclusive
        if no client read a timeline after posting to it. Raises `HistoryError`.
        """
        feed = Feed(history, "post")
        findings = Findings("own-post-missing")
        own: dict[tuple[int, str | None], dict[Entry, Request]] = defaultdict(dict)
        reads = 0
        for request in feed.all:
            mine = own[request.process, request.key]
            if request.f == "post":
                if request.ok:
                    mine[request.asked] = request
            elif request.ok and mine:
                reads += 1
                for id in mine.keys() - set(request.got):
                    post = mine.pop(id)
                    message = (
                        f"post {id} on the timeline of {post.key} was acknowledged at {at(post.end_ns)}, but its "
                        f"author does not see it on {request.node} at {at(request.end_ns)}"
                    )
                    findings.add("own-post-missing", message, [post, request], post.key)
        acknowledged = sum(post.ok for post in feed.entries.values())
        stats = {"posts": len(feed.entries), "acknowledged": acknowledged, "reads_after_own_post": reads}
        passed = f"{count(reads, 'read')} returned the client's own earlier posts"
        unproven = "" if reads else "no client read a timeline after posting on it"
        return findings.result("own_posts_seen", stats, passed=passed, unproven=unproven)


class PostsInOrder(Checker):
    """Timelines: if post A was acknowledged before post B was made, A is listed before B."""

    figures: ClassVar[Mapping[str, str]] = {"posts shown in the wrong order": "wrong_order"}
    totals: ClassVar[Mapping[str, str]] = {"posts shown in the wrong order": "posts"}

    def check(self, history: History, *, budget: Budget) -> Result:
        """Checks the order of posts. Each pair of posts in the wrong order is reported once.

        `stats` has `posts`, `reads`, `reads_of_several` and `wrong_order`. The result is inconclusive if no read
        returned two posts. Raises `HistoryError`.
        """
        feed = Feed(history, "post")
        findings = Findings("wrong-order")
        reported: set[tuple[Entry, Entry]] = set()
        several = 0
        for read, found in feed.reads:
            several += len(found) > 1
            latest: Request | None = None
            for id in found:
                post = feed.entries.get(id)
                if post is None:
                    continue
                if latest and post.ok and post.end < latest.start and (latest.asked, id) not in reported:
                    reported.add((latest.asked, id))
                    message = (
                        f"on the timeline of {read.key}, read on {read.node} at {at(read.end_ns)}, post {latest.asked} "
                        f"is listed before post {id}, which was acknowledged before post {latest.asked} was made"
                    )
                    findings.add("wrong-order", message, [post, latest, read], read.key)
                if latest is None or post.start > latest.start:
                    latest = post
        stats = {"posts": len(feed.entries), "reads": len(feed.reads), "reads_of_several": several}
        passed = f"{count(several, 'read')} of several posts found them in the right order"
        unproven = "" if several else "no read found two posts"
        return findings.result("posts_in_order", stats, passed=passed, unproven=unproven)
