kind: Policy
name: shop/checkout
spec:
  regionOrder: [east, west]
  regionOrderFrom: {east: [west]}
  overprovisioningPercent: 120
  panicThresholdPercent: 0
  ramp: 1s
---
kind: Policy
name: shop/ledger
spec:
  weights: {west: 3, east: 1}
  failoverRegions: [west, east]
  safety: {minRegions: 2, gates: [till]}
---
kind: Policy
name: shop/deleted
spec: {ramp: 5s}
