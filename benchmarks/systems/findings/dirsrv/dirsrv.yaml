# Two suppliers with a replication agreement in each direction. The first initializes the second.
count: 2
port: 3890
command: ./start.sh
environment: {MEMORY: /dev/shm/dirsrv, LD_LIBRARY_PATH: "{folder}/env/usr/lib/x86_64-linux-gnu"}
peers: {each: "{address}"}
files:
  supplier.ldif: |
    dn: cn=data,cn=ldbm database,cn=plugins,cn=config
    objectClass: extensibleObject
    objectClass: nsBackendInstance
    nsslapd-suffix: o=test

    dn: cn=o\3Dtest,cn=mapping tree,cn=config
    objectClass: extensibleObject
    objectClass: nsMappingTree
    nsslapd-state: backend
    nsslapd-backend: data

    dn: o=test
    objectClass: organization

    dn: cn=replica,cn=o\3Dtest,cn=mapping tree,cn=config
    objectClass: nsDS5Replica
    nsDS5ReplicaRoot: o=test
    nsDS5ReplicaId: {number}
    nsDS5ReplicaType: 3
    nsDS5Flags: 1
    nsDS5ReplicaBindDN: cn=admin,o=test
  agreement.ldif: |
    dn: cn=peer,cn=replica,cn=o\3Dtest,cn=mapping tree,cn=config
    objectClass: nsDS5ReplicationAgreement
    nsDS5ReplicaRoot: o=test
    nsDS5ReplicaHost: {peers}
    nsDS5ReplicaPort: {port}
    nsDS5ReplicaBindMethod: simple
    nsDS5ReplicaBindDN: cn=admin,o=test
    nsDS5ReplicaCredentials: test
  initialize.ldif: |
    dn: cn=peer,cn=replica,cn=o\3Dtest,cn=mapping tree,cn=config
    changetype: modify
    replace: nsds5BeginReplicaRefresh
    nsds5BeginReplicaRefresh: start
setup:
  - {node: n1, command: &supplier "env/usr/bin/ldapadd -x -H ldap://{address}:{port} -D cn=admin,o=test -w test -f {data}/supplier.ldif"}
  - {node: n2, command: *supplier}
  - {node: n1, command: &agreement "env/usr/bin/ldapadd -x -H ldap://{address}:{port} -D cn=admin,o=test -w test -f {data}/agreement.ldif"}
  - {node: n1, command: "env/usr/bin/ldapadd -x -H ldap://{address}:{port} -D cn=admin,o=test -w test -f {data}/initialize.ldif"}
  - {node: n1, command: "sh -c '{folder}/env/usr/bin/ldapsearch -x -o ldif-wrap=no -H ldap://{address}:{port} -D cn=admin,o=test -w test -b cn=config cn=peer | grep \"Total update succeeded\"'"}
  - {node: n2, command: *agreement}
client: {command: env/bin/python ../openldap/client.py, workloads: [set]}
claims: [set-final]
