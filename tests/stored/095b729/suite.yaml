count: 1
command: sleep 600
port: null
test: [{name: suite, command: sh suite.sh, when: once, report: output}]
