# Prints the role and the data of the MongoDB server at the address $1 and the port $2.
client=$(command -v mongosh || command -v mongo)
[ -z "$LOGIN_USER" ] || set -- "$@" --username "$LOGIN_USER" --password "$LOGIN_PASSWORD" --authenticationDatabase admin
server="$1:$2/splitbrain"
shift 2
"$client" --quiet "$@" "$server" --eval '
    db.getMongo().setReadPref("nearest");
    print("role " + (db.isMaster().ismaster ? "primary" : "standby"));
    db.getCollection("set").find().forEach(row => print("holds " + Number(row.set) + " " + Number(row._id)));
    db.getCollection("append").find().forEach(row => print("holds " + Number(row._id) + " " + row.value.map(Number)));
'
