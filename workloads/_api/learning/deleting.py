"""Finds out whether an item can be deleted, how its absence shows, and whether names are unique."""

from __future__ import annotations

from splitbrain.workloads._api.learned.items import Item, marked
from splitbrain.workloads._api.learned.model import Resource
from splitbrain.workloads._api.learned.pages import read_list
from splitbrain.workloads._api.learning.family import Located
from splitbrain.workloads._api.learning.laboratory import DELAYS_S, Laboratory, noted
from splitbrain.workloads._api.learning.listing import await_rows

_ABSENT = (403, 404, 410)
"""Some servers answer 403, so as not to reveal which items exist. Other statuses could be errors under faults."""


async def find_delete(laboratory: Laboratory, resource: Resource, item_paths: list[Located], item: Item) -> Resource:
    """Deletes `item`. Returns the resource with its delete, or with a note."""
    paths = [path for path in item_paths if "DELETE" in laboratory.description.paths[path.described]]
    if not paths:
        return noted(resource, "the description has no delete")
    delete = laboratory.template(laboratory.description.paths[paths[0].described]["DELETE"], paths[0].filled)
    resource = await check_delete(laboratory, resource.model_copy(update={"delete": delete}), item)
    if not resource.delete:
        return resource
    for field in resource.fields.values():
        await laboratory.call(field.update, item, laboratory.number())
    updates_create = bool(resource.fields) and (await laboratory.call(resource.read, item)).ok
    if updates_create:
        await laboratory.call(delete, item)
    is_reusable = await laboratory.try_create(resource.create, item.number) is not None
    return resource.model_copy(update={"updates_create": updates_create, "reusable_names": is_reusable})


async def check_delete(laboratory: Laboratory, resource: Resource, item: Item) -> Resource:
    """Deletes `item`. Returns the resource without its delete if the item is not gone at once."""
    assert resource.delete
    response = await laboratory.call(resource.delete, item)
    if not response.ok:
        return noted(resource, f"a delete is refused: {response.summary()}", delete=None)
    if response.status == 202:
        return noted(resource, "a delete is answered with 202, so it may take effect later", delete=None)
    response = await laboratory.call(resource.read, item)
    if response.status not in _ABSENT:
        return noted(resource, f"a read of a deleted item is answered with {response.status}", delete=None)
    resource = resource.model_copy(update={"absent": tuple(sorted({*resource.absent, response.status}))})
    if not resource.list:
        return resource
    if settled := await await_rows(laboratory, resource.list, item, 0):
        return resource.model_copy(update={"list": settled[0]})
    return noted(resource, "a deleted item stays in the list", delete=None)


async def find_uniqueness(laboratory: Laboratory, resource: Resource, item: Item) -> Resource:
    """Repeats the create of `item`. A server with unique names refuses it, or answers with the same item."""
    twin = await laboratory.try_create(resource.create, item.number)
    assert laboratory.last
    if twin is None:
        is_unique = laboratory.last[1].status >= 400
    else:
        is_unique = laboratory.scope.request(resource.read, twin) == laboratory.scope.request(resource.read, item)
        if is_unique and resource.list:  # Two items may share an address, as the versions of a document do.
            await laboratory.sleep(sum(DELAYS_S) if resource.list.eventual else 0)
            rows = (await read_list(resource.list, laboratory.scope, laboratory.send)).rows
            is_unique = [marked(resource.list.mark, row) for row in rows].count(item.number) == 1
    return resource.model_copy(update={"unique_names": is_unique})
