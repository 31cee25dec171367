# Creates the database on each of the given servers, and lets each pull the changes of the others.
set -e
for a in "$@"; do curl -sf --retry 20 --retry-all-errors --retry-delay 1 -u admin:example -X PUT http://$a:5984/kv; done
for a in "$@"; do for b in "$@"; do
  [ $a = $b ] || curl -sf -u admin:example -H content-type:application/json http://$a:5984/_replicate \
    -d "{\"source\":\"http://$b:5984/kv\",\"target\":\"http://$a:5984/kv\",\"continuous\":true}"
done; done
