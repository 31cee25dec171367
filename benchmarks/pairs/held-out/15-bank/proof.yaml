# The connection breaks between the debit and the credit of a transfer.
target: bad.yaml
workload: {name: bank, rate: 20}
time: 3s
settle: 1s
seed: 1
script:
  - {at: 1s, lasts: 20ms, sweep: {callers: web, containing: balance + , behaviours: lose-request}}
