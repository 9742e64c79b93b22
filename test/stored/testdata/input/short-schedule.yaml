kind: DrillSchedule
name: tuesdays
spec:
  days: [tue]
  at: ["10:00"]
  blocked: [{from: "22:00", to: "06:00"}]
  suspend: true
  kind: evacuate
  scope: {region: west, service: shop/checkout}
  shape: {ramp: 2m, hold: 10m, return: 2m}
  objective: 5s
  alarms:
    - {name: errors, prometheus: "http://127.0.0.1:9", query: "sum(rate(errors[1m]))", max: 0.5}
