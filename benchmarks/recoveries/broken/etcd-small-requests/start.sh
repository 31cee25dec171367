set -e
if [ -d db ]; then
    export ETCD_MAX_REQUEST_BYTES=64
fi
exec etcd --data-dir db --listen-client-urls "http://$ADDRESS:$PORT" --advertise-client-urls "http://$ADDRESS:$PORT"
