#!/bin/sh
# Starts a server. The first start does the work of `dscreate`, which needs an installed package. The password is `test`.
set -eu
env=$(dirname "$0")/env
lib=$env/usr/lib/x86_64-linux-gnu
config=$DATA/config
if [ ! -d "$config" ]; then
    mkdir -p "$config/schema" "$DATA/db" "$DATA/log"
    cp "$env/etc/dirsrv/config/slapd-collations.conf" "$config"
    cp "$env"/usr/share/dirsrv/schema/* "$env"/etc/dirsrv/schema/* "$config/schema"
    # The server would add the last entry itself, with the path of an installed plugin.
    cat "$env/usr/share/dirsrv/data/template-dse.ldif" - <<END | sed -E "
        /ldapi/d
        s|(pluginpath: )(.*)|\1$lib/dirsrv/plugins/\2.so|I
        s|%schema_dir%|$config/schema|; s|%c[a-z]+_dir%|$config|; s#%(db|log)_dir%#$DATA/\1#; s|%[a-z_]+_dir%|$MEMORY|
        s|%db_lib%|bdb\nnsslapd-cache-autosize: 0\nnsslapd-dbcachesize: 10000000|
        s|%ds_port%|$PORT\nnsslapd-listenhost: $ADDRESS\nnsslapd-maxdescriptors: 1024|
        s|%ds_suffix%|o=test|; s|%fqdn%|localhost|; s|%ds_user%|$(id -un)|
        s|%rootdn%|cn=admin,o=test|; s|%ds_passwd%|{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M=|" >"$config/dse.ldif"
dn: cn=entryuuid,cn=plugins,cn=config
objectclass: nsSlapdPlugin
cn: entryuuid
nsslapd-pluginpath: libentryuuid-plugin
nsslapd-plugininitfunc: entryuuid_plugin_init
nsslapd-plugintype: betxnpreoperation
nsslapd-pluginenabled: on
END
    sync --file-system "$DATA"
fi
mkdir -p "$MEMORY"
export LD_LIBRARY_PATH="$lib:$lib/dirsrv:$lib/dirsrv/plugins"
exec "$env/usr/sbin/ns-slapd" -d 266354688 -D "$config" -i "$MEMORY/pid" # in the foreground, with the default log levels
