accepted:
  - {claim: lww-linearizable, anomaly: stale-read, rate: 1 of 1, severity: {violations: 17.0, stale_reads: 38.0}, reason: accepted on 2027-01-03; add a reason, expires: 2027-04-03}
  - {claim: lww-linearizable, anomaly: non-linearizable, rate: 1 of 1, severity: {violations: 17.0, stale_reads: 38.0}, reason: accepted on 2027-01-03; add a reason, expires: 2027-04-03}
