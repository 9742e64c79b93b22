package compile

// The limits beyond those of the CRDs. Past a limit, the newest objects are refused.
const (
	// MaxListeners limits the listeners of a Gateway and its ListenerSets.
	MaxListeners = 1024
	// MaxNamespaceMatches limits the matches of a namespace's routes. A match counts once for each listener and host
	// name that it applies to.
	MaxNamespaceMatches = 20_000
	// MaxInheritedMatches limits the matches that the hosts of one listener take from its wildcard hosts, all together.
	MaxInheritedMatches = 1 << 18

	// A match counts once more for each of these bytes of its rule.
	bytesPerWeight = 1 << 10
	// A route counts once more for each of these entries in the long address lists of its policies.
	networksPerWeight = 64

	maxKeyPairBytes   = 64 << 10
	maxAuthorityBytes = 512 << 10
	// maxAncestors is the most entries that the status of a policy can have.
	maxAncestors = 16
)
