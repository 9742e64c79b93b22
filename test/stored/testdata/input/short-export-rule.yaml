kind: ExportRule
name: payments
spec:
  services: [payments/*]
  clusters: [west-1, region:east]
