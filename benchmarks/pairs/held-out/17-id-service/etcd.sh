# Starts etcd. It does not sync the directories that it creates, so its first start happens under another name.
set -e
options="--name ids --logger zap --log-level warn --advertise-client-urls http://$ADDRESS:2379"
if [ ! -d db ]; then
    rm -rf db.new
    etcd $options --data-dir db.new --listen-client-urls http://127.0.0.1:2379 &
    probe='import urllib.request; urllib.request.urlopen("http://127.0.0.1:2379/health")'
    until sleep 2 && /usr/bin/python3 -c "$probe"; do echo "waiting for etcd"; done
    kill $!
    wait
    sync
    mv db.new db
fi
sync
exec etcd $options --data-dir db --listen-client-urls "http://$ADDRESS:2379"
