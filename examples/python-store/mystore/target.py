"""The target `mystore`."""

from splitbrain import NodeService, Toy


def mystore() -> Toy:
    """A key-value store on its first node."""
    return Toy(
        "mystore", NodeService("mystore.store:Store", packages=("mystore",)), claims=(), workloads=("read-write",)
    )
