# Creates the database on each of the given servers, and lets each pull the changes of the others.
set -e
for server in "$@"; do
  curl -sf --retry 20 --retry-all-errors --retry-delay 1 -u admin:example -X PUT "http://$server:5984/kv"
done
for target in "$@"; do
  for source in "$@"; do
    [ "$target" != "$source" ] || continue
    curl -sf -u admin:example -H content-type:application/json "http://$target:5984/_replicate" \
      -d "{\"source\":\"http://$source:5984/kv\",\"target\":\"http://$target:5984/kv\",\"continuous\":true}"
  done
done
