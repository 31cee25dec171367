accepted:
- claim: lww-linearizable
  anomaly: stale-read
  reason: accepted on 2026-12-27; add a reason
  expires: 2027-03-27
