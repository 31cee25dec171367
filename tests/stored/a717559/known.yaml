accepted:
- claim: lww-linearizable
  anomaly: stale-read
  reason: accepted on 2026-12-29; add a reason
  expires: 2027-03-29
