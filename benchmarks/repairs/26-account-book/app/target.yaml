name: account-book
count: 1
command: ./server
restart: on-failure
client:
  http:
    bank:
      transfer: {request: "POST /transfers/{from}/{to}/{amount}", done: [200], refused: [409]}
      read: {request: "GET /balances", done: {200: body}}
claims: [{expect: bank, workload: bank}]
