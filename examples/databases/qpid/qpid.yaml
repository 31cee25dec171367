# Apache Qpid Broker-J with its Derby store. Needs Java 25 and Maven. In this directory:
#
#     mvn dependency:copy-dependencies -DoutputDirectory=lib
#     javac -proc:none -cp 'lib/*' -d classes Broker.java
#     splitbrain campaign qpid.yaml --cpu-budget 20m
name: qpid
count: 1
command: >-
  java -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Dqpid.work_dir={data} -Dderby.system.home={data}
  -cp '{folder}/classes:{folder}/lib/*' Broker {data}/broker.json
files:
  broker.json: |
    {"name": "qpid", "modelVersion": "9.0",
     "authenticationproviders": [{"name": "plain", "type": "Plain", "secureOnlyMechanisms": [],
        "users": [{"name": "app", "password": "example", "type": "managed"} ]} ],
     "ports": [{"name": "AMQP", "port": {port}, "bindingAddress": "{address}", "authenticationProvider": "plain",
        "virtualhostaliases": [{"name": "default", "type": "defaultAlias"} ]} ],
     "virtualhostnodes": [{"name": "default", "type": "DERBY", "defaultVirtualHostNode": "true",
        "virtualHostInitialConfiguration": "{ \"type\": \"DERBY\" }"} ]}
client: {amqp: {user: app, password: example} }
