// Package raftprotocol lists the Raft protocols, and decides which peers are too old.
//
// A protocol is a version of what a region stores in its Raft log. Each command names the protocol that it requires, and is
// accepted only if every replica of the region understands that. The first such command puts the protocol into force, after which
// the region cannot be downgraded below it. Replay must accept and refuse the same commands as the release that wrote the log,
// so no number below may change or go.
package raftprotocol

// The protocols, with what each added. Release 0.1 has those up to 4, 0.2 up to 8, 0.3 up to 10, 0.4 up to 14, 0.5 up to 17,
// 0.6 up to 19, 0.7 up to 20, 0.8 up to 22, and 0.9 up to 25. A field of an object names its protocol in a tag, such as protocol:"17".
const (
	// First is that of a new region.
	First = 1
	// Drills added drills and their ballots.
	Drills = 2
	// Affinity added the session affinity of endpoint sets.
	Affinity = 3
	// Properties added the labels, annotations and traffic settings of endpoint sets.
	Properties = 4
	// CheckDetails added health checks with TLS, headers or expected statuses.
	CheckDetails = 5
	// Identities added the identities of endpoint sets, for mTLS.
	Identities = 6
	// Rotation added the rotation of keys, and takeovers.
	Rotation = 7
	// RegionTrust added the list of trusted regions, and the removal of objects after a taint.
	RegionTrust = 8
	// Traffic added routes, traffic policies, access policies, rollouts and drills with faults.
	Traffic = 9
	// Networks added named networks, their gateways, and the slots of endpoints.
	Networks = 10
	// PathParsing added that field of access policies.
	PathParsing = 11
	// Sidecars added the mark of endpoints that have a sidecar.
	Sidecars = 12
	// Ingress added applied Gateways with their routes and policies, and regional rate limits.
	Ingress = 13
	// Machines added machines that register themselves, services with several sources, host names as endpoints, maintenance,
	// external services and egress policies.
	Machines = 14
	// MachineRevocation added the revocation of one machine of a group.
	MachineRevocation = 15
	// Batches added several writes as one change, fixedOrder, objectives, long lists in edge policies, and the access logs of Gateways.
	Batches = 16
	// Defaults added FederationPolicies, NamespacePolicies, EgressGateways, DNSRecords, ACME keys and external authorization.
	Defaults = 17
	// Rollback added the new epoch of a region that has started from a copy of its data directory.
	Rollback = 18
	// Failover added region groups, capacity, delayed failback, scoped evacuations, the call budgets of drills, and external
	// processors.
	Failover = 19
	// Handover added the handover of the authority, kept names, outside traffic, test requests, the watch after a drill, and zero
	// values that override a wider edge policy. From it on, a region can overwrite an object that is dated ahead of its clock, or
	// whose name was used again after a deletion.
	Handover = 20
	// SafeDefaults added what the safe defaults of release 0.8 store.
	// That includes anyAudience in edge policies.
	SafeDefaults = 21
	// KeptConnections added closeConnections, ignoreCallers and balancing lanes. From it on, a kept name may be held.
	KeptConnections = 22
	// SignedVersions added the signature of each version of an object, the expiry of tombstones, unconfirmed objects of old backups,
	// and the history of applied services. A region uses it as soon as every replica of the federation supports it.
	// Health owners wait for the same, before they publish the results that catalog/doubt.go lists.
	SignedVersions = 23
	// Draining added closeAllAfter.
	Draining = 24
	// SingleWriter added that field of a policy.
	SingleWriter = 25

	// Newest is the highest protocol that this build understands.
	Newest = SingleWriter
)
