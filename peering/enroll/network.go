package enroll

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// The limits of [Result.Neighbors].
const (
	maxNeighbors         = 16
	maxNeighborAddresses = 4 // applies separately to endpoints and to prefixes
)

// Neighbor is a cluster of another region in the network of a new region. The joiner uses it to test that they share a network.
type Neighbor struct {
	Region, Cluster string
	// Endpoints are TCP ports that passed a health check in that cluster.
	Endpoints []netip.AddrPort
	// Prefixes are the cluster's client prefixes that contain the peer address of the new replica.
	Prefixes []netip.Prefix
}

// checkNetwork checks that a replica was admitted to the network that it asked for, if any.
func checkNetwork(admitted string, r *catalog.Replica) error {
	if admitted != "" {
		if err := catalog.ValidateLabel("network", admitted); err != nil {
			return err
		}
	}
	if found := cmp.Or(admitted, catalog.DefaultNetwork); r.Network != "" && r.Network != found {
		return fmt.Errorf("expected region %s in network %s, found it in network %s",
			r.Region, r.Network, found)
	}
	return nil
}

// neighbors decodes the neighbors in a join response. It drops invalid entries, which only skips their connectivity test.
func neighbors(in []*pb.NeighborCluster) (out []Neighbor) {
	for _, p := range in[:min(len(in), maxNeighbors)] {
		if catalog.ValidateLabel("region", p.GetRegion()) == nil && catalog.ValidateCluster(p.GetCluster()) == nil {
			out = append(out, Neighbor{
				Region: p.GetRegion(), Cluster: p.GetCluster(),
				Endpoints: parseValid(p.GetEndpoints(), netip.ParseAddrPort), Prefixes: parseValid(p.GetPrefixes(), netip.ParsePrefix),
			})
		}
	}
	return out
}

func parseValid[T any](texts []string, parse func(string) (T, error)) (out []T) {
	for _, text := range texts[:min(len(texts), maxNeighborAddresses)] {
		if v, err := parse(text); err == nil && len(text) <= maxAddress && printable(text) {
			out = append(out, v)
		}
	}
	return out
}
