# Run ./install.sh first.
command: env/bin/uvicorn --app-dir {folder} --host {address} --port {port} --no-access-log hotel:app
api: /openapi.json
