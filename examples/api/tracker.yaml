command: python3 tracker.py
count: 1
environment: {BUG: "${BUG:-none}"}
api: {openapi: /openapi.json}
