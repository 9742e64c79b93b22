// Package ingress is the folder of ingress gateways: the Envoys of a Gateway object, and their control plane. DESIGN.md
// has the details.
//
//	informers ─> kubefeed ────────────────┐            ┌─> ingressxds, edgefilters ─> the Gateway's Envoys
//	provisioner ─> secretreport (Secrets) ┼─> compile ─┼─> statuses: kubesync for Kubernetes, ingresscheck for check
//	catalog (applied objects, services) ──┘            └─> publicdns ─> catalog ─> dns (the names of publiczone)
//
// An edgepolicy says what a request must pass: a JWT, an API key, lists of addresses, rate limits. Package edgefilters
// turns it into Envoy's filters, one file for each, and ratelimit counts requests for a whole region.
//
// This package has the values that those parts agree on: a Gateway as its Envoys serve it, what such an Envoy tells a
// replica about itself, the interface [Directory], and the settings of an installation. It knows nothing of Kubernetes.
//
// These always hold:
//
//   - The keys of a Gateway never enter Raft, and go only to that Gateway's identity.
//   - A route whose security policy is invalid answers 500.
//   - A gateway refuses a host, a client's address or a spelling of a protected URL that it cannot read. It never uses a
//     default.
package ingress
