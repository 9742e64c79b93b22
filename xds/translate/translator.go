package translate

import (
	"encoding/json"
	"net/netip"
	"strings"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
)

// Translator decides what one kind of client gets. The server chooses it once for each stream.
type Translator interface {
	// Builder returns the builder of the resources of a name, or nil if the client has no such resources.
	Builder(c Client, k Kind, name string) Builder
	// MayLack reports whether the latest version of a resource may lack something, only because the replica
	// has no data of some regions. latest is nil if the resource does not exist.
	MayLack(k Kind, name string, latest *Resource, gap Gap) bool
	Traits() Traits
}

// Client is what the server knows about a client.
type Client struct {
	Zone     string // of DNS
	Identity string
	Address  netip.Addr
	Place    catalog.Locality
	// HomeCluster is the result of [catalog.Conditions.ClusterOf].
	HomeCluster string
	// Configured is true once a gateway has accepted its configuration.
	Configured bool
	// Signals is true if the bootstrap sends golden signals, as those do that federator prints for callers. Other Envoys, such
	// as one with a hand-written bootstrap, must not record any.
	Signals bool
	// NewChains is true if the node has [ir.NewChainsMetadataKey].
	NewChains bool
}

// AsServer returns the client as a server.
func (c Client) AsServer() ir.Workload { return ir.Workload{Identity: c.Identity, Address: c.Address} }

// Traits are the ways in which the protocol differs between kinds of clients.
type Traits struct {
	// Wildcards is true if the client gets all its listeners and clusters without naming them, and waits for
	// the endpoints of every cluster that changes. Otherwise it names only those that it needs.
	Wildcards bool
	// PushClusters is true if the client gets its clusters even if it has not asked for them.
	PushClusters bool
	// ReportsLoad is true if the client sends load reports. They come on a connection of their own,
	// which may lead to another replica, so this depends on the kind of client alone.
	ReportsLoad bool
	// OnDemand is true if the client requests a cluster for each address that its program dials.
	OnDemand bool
	// TCPTargets are the NAME.NAMESPACE[:PORT] for which the client has TCP ports.
	TCPTargets []string
	// Ports is the number of its TCP ports and served ports.
	Ports int
}

// Gap describes what a replica does not know.
type Gap struct {
	// Regions are those of which it has no data.
	Regions []string
	// Clusters is true if the client may have clusters that the replica does not.
	Clusters bool
}

// MayLackService is [Translator.MayLack] for the listeners, clusters and endpoints of services. It is false for the
// listeners of servers, whose policies must always be updated.
func MayLackService(k Kind, name string, latest *Resource) bool {
	switch {
	case strings.HasPrefix(name, ir.ServerPrefix):
		return false
	case latest == nil || latest.Obsolete:
		return true
	}
	return k == EDS && latest.Version == Encode(name, &endpointv3.ClusterLoadAssignment{ClusterName: name}).Version
}

// DecodeMetadata reads a value of a node's metadata into a struct. It ignores the fields of later releases.
func DecodeMetadata(metadata *structpb.Value, into any) error {
	text, err := metadata.MarshalJSON()
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}
