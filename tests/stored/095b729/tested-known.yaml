accepted:
  - {claim: orders, anomaly: command-failed, subject: suite, cause: charges once, message: 'order # was charged twice', rate: 5 of 9, severity: {violations: 0.5}, reason: accepted on 2027-01-03; add a reason, expires: 2027-04-03}
