"""What the harness, targets and checkers agree on about loads.

`traits` describes any load. Each other module concerns one feature, such as test commands or fixed arrivals.
"""
