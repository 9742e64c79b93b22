// Package credentials creates, lists and revokes what an operator hands out: join tokens, machine tokens, and the
// certificates of operators and of workloads outside Kubernetes.
//
// Each call of the [Service] validates the request, refuses a caller whose own credential is tainted, and records the
// creator with package provenance, so that a later taint can revoke the credential. It then writes the credential's
// hash or role to the region's Raft state. The secret or certificate is returned only after that write.
package credentials
