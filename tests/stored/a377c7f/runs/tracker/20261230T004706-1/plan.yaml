target:
  name: tracker
  program:
    command:
    - /usr/bin/python3
    - -S
    - /srv/sample/tracker.py
    environment:
      BUG: overwrite
    folder: /srv/sample
    api:
      openapi: /openapi.json
      learned:
        version: 1
        digest: e1123b179adbfc1a
        writing_operations: 6
        resources:
          /projects:
            create:
              request: POST /projects
              body:
                name: sb<n>
            read: GET /projects/<got.id>
            mark:
              place: name
              reads: sb<n>
            fields:
              description:
                update:
                  request: PATCH /projects/<got.id>
                  body:
                    description: sb<n>
                reads: sb<n>
              owner:
                update:
                  request: PATCH /projects/<got.id>
                  body:
                    owner: sb<n>
                reads: sb<n>
            list:
              request: GET /projects?page=1
              mark:
                place: name
                reads: sb<n>
              longest: 5
              paging:
                kind: page
                parameter: page
              fields:
                description: description
                owner: owner
              row_as: ''
            delete: DELETE /projects/<got.id>
            unique_names: true
            reusable_names: true
            views:
            - GET /projects/<got.id>/tasks
          /projects/{project}/tasks:
            parents:
              project: /projects
            create:
              request: POST /projects/<project.got.id>/tasks
              body:
                name: sb<n>
            read: GET /projects/<project.got.id>/tasks/<got.id>
            mark:
              place: name
              reads: sb<n>
            fields:
              status:
                update:
                  request: PATCH /projects/<project.got.id>/tasks/<got.id>
                  body:
                    status: sb<n>
                reads: sb<n>
              assignee:
                update:
                  request: PATCH /projects/<project.got.id>/tasks/<got.id>
                  body:
                    assignee: sb<n>
                reads: sb<n>
            list:
              request: GET /projects/<project.got.id>/tasks?page=1
              mark:
                place: name
                reads: sb<n>
              longest: 5
              paging:
                kind: page
                parameter: page
              fields:
                assignee: assignee
                status: status
              row_as: ''
            delete: DELETE /projects/<project.got.id>/tasks/<got.id>
            reusable_names: true
        skipped: []
    count: 1
cluster: sim
nodes: 1
first_node: 1
names:
- n1
regions: {}
workload: api
arrivals: adaptive
value_size: 0
concurrency: 10
nemeses: []
script: []
faults: []
fault_times: {}
time: 2s
timeout: 2s
settle: 0s
recovery: 0s
seed: 1
load_seed: null
branch: null
expect: []
skip: []
budget:
  check: 60s
  memory: 4294967296
quotas:
  log: 200MB
  disk: 4GB
  files: 500000
  processes: 4000
  spin: 45s
  cpu: null
stop_on_violation: false
keep_quorum: false
watchdog: false
await_recovery: 0s
extend: 0s
infer_leader: false
reuse_disks: false
packages: []
