command: /usr/bin/python3 -S tracker.py
count: 1
environment: {BUG: overwrite}
api: /openapi.json
