command: /usr/bin/python3 -S {folder}/server.py
port: 8080
count: 1
environment: {SYSTEM: forgets}
client: {command: /usr/bin/python3 -S client.py}
