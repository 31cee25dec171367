accepted:
  - {claim: lww-linearizable, anomaly: stale-read, severity: {violations: 17.0, stale_reads: 38.0}, reason: accepted on 2026-12-31; add a reason, expires: 2027-03-31}
  - {claim: lww-linearizable, anomaly: non-linearizable, severity: {violations: 17.0, stale_reads: 38.0}, reason: accepted on 2026-12-31; add a reason, expires: 2027-03-31}
