# Prints the role and the stream of the NATS server at the address $1 and the port $2.
# NATS ships no client with its server, so this asks JetStream's API for each message by its sequence number.
python3 - "$1" "$2" <<'END'
import base64, json, socket, sys

server = socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=5).makefile("rwb")
name = json.loads(server.readline().split(maxsplit=1)[1])["server_name"]
server.write(b'CONNECT {"verbose":false}\r\nSUB reply 1\r\n')


def ask(request, body):
    text = json.dumps(body)
    server.write(f"PUB $JS.API.STREAM.{request}.splitbrain reply {len(text)}\r\n{text}\r\n".encode())
    server.flush()
    for line in server:
        if line.startswith(b"MSG"):
            return json.loads(server.read(int(line.split()[-1])))


stream = ask("INFO", {})
print("role", "primary" if stream.get("cluster", {}).get("leader", name) == name else "standby")
for sequence in range(1, stream["state"]["last_seq"] + 1):
    if message := ask("MSG.GET", {"seq": sequence}).get("message"):
        print("holds", message["subject"].removeprefix("set."), base64.b64decode(message["data"]).decode())
END
