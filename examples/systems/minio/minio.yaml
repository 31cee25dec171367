# MinIO with one erasure-coded drive on each node. The registers are objects in a bucket that allows anonymous access.
name: minio
count: 4
port: 9000
command: minio server --address :{port} {nodes}
peers: {each: "http://{name}:{port}{data}/drive", join: " "}
environment: {MINIO_UPDATE: "off", MINIO_BROWSER: "off", MINIO_CALLHOME_ENABLE: "off", MINIO_CI_CD: "1"}
files:
  # The options with which curl signs a request as MinIO's default administrator.
  signed: |
    aws-sigv4 = "aws:amz:us-east-1:s3"
    user = "minioadmin:minioadmin"
    header = "x-amz-content-sha256: UNSIGNED-PAYLOAD"
    request = PUT
    fail-with-body
    silent
  policy.json: |
    {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*",
      "Action": ["s3:GetObject", "s3:PutObject"], "Resource": "arn:aws:s3:::test/*"}]}
health: curl --silent --fail http://{address}:{port}/minio/health/cluster
setup:
  - curl --config signed http://{address}:{port}/test
  - curl --config signed --data-binary @policy.json http://{address}:{port}/test?policy=
ready: {operation: write}
client:
  http:
    read-write:
      read:
        request: GET /test/{key}
        done: [200]
        cases: [{status: 404, contains: NoSuchKey, outcome: done, result: null}]
      write: {request: "PUT /test/{key}", body: "{value}", done: [200]}
