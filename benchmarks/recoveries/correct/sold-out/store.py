"""The stock runs out at about the time of the crash."""

from base import FAULTS, Transactions

from splitbrain import Claim, NodeService, Toy


class Store(Transactions):
    """The correct store, unchanged: only the load makes it awkward."""


def target():
    claims = [
        Claim.of("no-oversell", "no-oversell", workload="checkout", nemeses=FAULTS),
        Claim.of("no-lost-order", "no-lost-order", workload="checkout", nemeses=FAULTS),
    ]
    return Toy("store", NodeService("store:Store", packages=()), claims=claims, workloads=["checkout"])
