// Package specsize says how large the spec of a replicated object may be.
package specsize

const (
	// usual equals catalog.MaxSpec.
	usual = 64 << 10
	// edgePolicy has room for 20,000 IPv6 networks. A spec above the usual size requires Raft protocol 16.
	edgePolicy = 1 << 20
)

// Of returns the limit for the name under which a kind is stored, in bytes of JSON.
func Of(kind string) int {
	if kind == "edgepolicy" {
		return edgePolicy
	}
	return usual
}
