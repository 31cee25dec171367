# A primary that takes dynamic updates, and two secondaries. The journal and the zone file have their default settings.
command: env/usr/sbin/knotd -c {data}/knot.conf
environment: {LD_LIBRARY_PATH: "{folder}/env/usr/lib/x86_64-linux-gnu"}
lists:
  primary: {nodes: [primary], each: "{address}@{port}"}
  secondaries: {nodes: [secondary], each: "  - id: {name}\n    address: {address}@{port}", join: "\n"}
files:
  common.conf: |
    server:
      listen: {address}@{port}
      rundir: /run
      automatic-acl: on
    log:
      - target: stderr
        any: info
    database:
      storage: {data}
    template:
      - id: default
        storage: {data}
roles:
  primary:
    port: 5353
    files:
      example.test.zone: |
        @ 60 SOA ns hostmaster 1 10 3 1209600 60
        @ 60 NS ns
        ns 60 A 192.0.2.1
      knot.conf: |
        include: common.conf
        remote:
        {lists.secondaries}
        acl:
          - id: update
            action: update
        zone:
          - domain: example.test
            notify: [secondary1, secondary2]
            acl: update
  secondary:
    count: 2
    port: 5353
    files:
      knot.conf: |
        include: common.conf
        remote:
          - id: primary
            address: {lists.primary}
        zone:
          - domain: example.test
            master: primary
leader: primary
client: {python: client.py:Client, workloads: [set]}
claims: [set-full]
