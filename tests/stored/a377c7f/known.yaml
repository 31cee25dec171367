accepted:
  - {claim: lww-linearizable, anomaly: stale-read, reason: accepted on 2026-12-30; add a reason, expires: 2027-03-30}
