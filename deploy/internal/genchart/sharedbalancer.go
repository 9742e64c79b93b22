package main

// sharedPorts is the form of the ports of the shared load balancer. EXPR is the number of replicas.
const sharedPorts = `KEY:
{{- range $n := until (EXPR) }}
- name: federator-{{ $n }}
  port: {{ add 7450 $n }}
  protocol: TCP
  targetPort: 7443
{{- end }}`
