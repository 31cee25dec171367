# Run ./install.sh first.
command: env/bin/python shop.py {address} {port}
api: /schema/
