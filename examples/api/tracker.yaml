command: python3 tracker.py
environment: {BUG: "${BUG:-none}"}
api: {openapi: /openapi.json}
