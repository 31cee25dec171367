"""The rule that decides whether a claim passes (`rule`), and the measurements that it needs."""
