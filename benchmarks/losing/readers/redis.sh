# Prints the role and the data of the Redis or Valkey server at the address $1 and the port $2.
set -e
client="$(command -v valkey-cli || command -v redis-cli) -h $1 -p $2 --raw ${LOGIN_USER:+--user $LOGIN_USER}"
[ -z "$LOGIN_PASSWORD" ] || export REDISCLI_AUTH="$LOGIN_PASSWORD"
role=$($client ROLE)
case $role in
master*) echo "role primary" ;;
slave*) echo "role standby" ;;
*) echo "$role" && exit 1 ;;
esac
names=$($client KEYS 'splitbrain:*')
for name in $names; do
    case $name in
    splitbrain:set/*) command="SMEMBERS $name" ;;
    splitbrain:append/*) command="LRANGE $name 0 -1" ;;
    *) continue ;;
    esac
    key=${name#*/}
    # Without READONLY, a replica in a cluster redirects. Other servers refuse it, so its reply is dropped.
    reply=$(printf 'READONLY\nECHO begin\n%s\n' "$command" | $client)
    echo holds "${key%%[!0-9]*}" ${reply#*begin}
done
