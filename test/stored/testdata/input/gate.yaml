apiVersion: federator.dev/v1alpha1
kind: DrillGate
metadata: {name: till}
spec: {operators: [alice]}
