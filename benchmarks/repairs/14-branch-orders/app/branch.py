"""A branch takes orders, also while it cannot reach the head office."""

import sys
import threading
import time

from support import Journal, fetch, serve

OFFICE = sys.argv[1]
PAGE_SIZE = 200


class Branch:
    def __init__(self):
        self.lock = threading.Lock()
        self.journal = Journal("orders.jsonl")

    def place(self, city, order_id):
        with self.lock:
            self.journal.append({"city": city, "id": order_id, "created": time.time_ns()})

    def orders_since(self, created):
        with self.lock:
            orders = [order for order in self.journal.records if order["created"] > created]
        return sorted(orders, key=lambda order: order["created"])[:PAGE_SIZE]

    def route(self, *request):
        match request:
            case "POST", "cities", city, "orders", order_id:
                self.place(city, int(order_id))
                return 200, {}
            case "GET", "cities", city, "orders":
                return 200, fetch(OFFICE, f"/cities/{city}/orders")
            case "GET", "export", created:
                return 200, self.orders_since(int(created))
        return 404, {"error": "not found"}


if __name__ == "__main__":
    serve(Branch().route)
