package registry

import (
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/enroll"
)

// maxNamed is how many networks or replicas an error names before it counts the rest.
const maxNamed = 10

// Networks returns the network of every member region. It is empty for a region whose replicas are not known yet.
func (a *Registry) Networks() map[string]string {
	networks := map[string]string{}
	for _, region := range a.Members.Regions() {
		networks[region] = ""
		for _, r := range a.Members.Of(region) { // the first replica of a newer epoch comes last
			if r.MaxProtocol > 0 { // zero if only its address is known
				networks[region] = r.NetworkName()
			}
		}
	}
	networks[a.Members.Self.Region] = a.Members.Self.NetworkName()
	return networks
}

// NetworkFor returns the value to store as the network of a joining replica, or the reason to refuse
// the replica. The default network is stored as "". The replica's Network is what the operator asked for, and may be empty.
func (a *Registry) NetworkFor(joiner catalog.Replica) (string, error) {
	network, err := chooseNetwork(joiner, a.Networks())
	if network == catalog.DefaultNetwork {
		return "", err
	}
	return network, err
}

// chooseNetwork returns the name of a joining replica's network. networks is the result of
// [Registry.Networks].
func chooseNetwork(joiner catalog.Replica, networks map[string]string) (string, error) {
	names := slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(networks))), func(name string) bool { return name == "" })
	usesNetworks := slices.ContainsFunc(names, func(name string) bool { return name != catalog.DefaultNetwork })
	switch current, exists := networks[joiner.Region]; {
	case exists && current == "": // no replica of the region is known here yet
		if usesNetworks || joiner.NetworkName() != catalog.DefaultNetwork {
			return "", fmt.Errorf("%w: the network of region %s is not known here yet", enroll.ErrUnavailable, joiner.Region)
		}
		return catalog.DefaultNetwork, nil
	case exists && joiner.Network != "" && joiner.Network != current:
		return "", refusal(enroll.ErrInvalid, "cannot join network %s: region %s is in network %s, and a region lies in one network; omit --network, or create another region with --region",
			joiner.Network, joiner.Region, current)
	case exists:
		return current, nil
	case slices.Contains(names, joiner.NetworkName()): // a new region in an existing network
	case joiner.Network == "":
		return "", refusal(enroll.ErrInvalid, "the new region %s needs a network, because the federation has no network %s; pass --network with an existing network (%s) if the workloads reach each other directly, or else with a new name",
			joiner.Region, catalog.DefaultNetwork, brief.List(names, maxNamed))
	}
	return joiner.NetworkName(), nil
}

// refusal returns an error that matches kind, a sentinel of package enroll, without including its text.
func refusal(kind error, format string, args ...any) error {
	return enroll.FromCode(enroll.Code(kind), fmt.Sprintf(format, args...))
}
