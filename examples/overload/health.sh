# Succeeds if the local service replies, with any status. This is cheaper to simulate than curl.
exec 3<>/dev/tcp/127.0.0.1/8080 && printf 'GET /kv/health HTTP/1.1\r\n\r\n' >&3 && read -r -n 1 <&3
