name: parcel-register
restart: on-failure
command: ./parcels
port: 8080
count: 1
client:
  http:
    orders:
      order: {request: "POST /depots/{key}/parcels/{value}", done: [200]}
      read: {request: "GET /depots/{key}/parcels", done: {200: body}}
claims: [{expect: exactly-once, workload: orders}]
