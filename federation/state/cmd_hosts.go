package state

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/source/hostnames"
)

// SetHostAddresses stores the resolved addresses of a host name that a set lists as an endpoint. It changes nothing if the set
// no longer has that name, so a late DNS answer cannot undo an operator's write.
type SetHostAddresses struct {
	Cluster string `json:"cluster"`
	// Tenure is the lease tenure of the writer; an older one gives [ErrStale].
	Tenure    uint64              `json:"term"`
	Service   catalog.ServiceName `json:"service"`
	Host      string              `json:"host"`
	Addresses []netip.Addr        `json:"addresses"`
}

const typeSetHostAddresses Type = "set-host-addresses"

func (*SetHostAddresses) kind() Type { return typeSetHostAddresses }

func (*SetHostAddresses) audit() (target, detail string) { return "", "" }

func (*SetHostAddresses) requiredProtocol() int { return raftprotocol.Machines }

func (s *SetHostAddresses) validate() error {
	if len(s.Addresses) > hostnames.MaxAddresses {
		return ErrInvalid.withf("host %s: %d addresses exceed the bound of %d", brief.Prefix(s.Host, 64), len(s.Addresses), hostnames.MaxAddresses)
	}
	return cmp.Or(checkClusterName(s.Cluster), checkLabel("namespace", s.Service.Namespace))
}

func (s *SetHostAddresses) apply(c *change) (any, error) {
	cluster := c.Cluster(s.Cluster)
	old := c.Set(catalog.SetKey{Cluster: s.Cluster, Service: s.Service})
	if cluster == nil || old == nil || !slices.Contains(hostnames.Names(old), s.Host) {
		return nil, nil
	}
	if err := checkTenure(cluster, s.Tenure); err != nil {
		return nil, err
	}
	set := hostnames.WithAddresses(*old, s.Host, s.Addresses)
	if err := checkSet(&set); err != nil {
		return nil, err
	}
	return nil, c.putSet(&set)
}

func checkHosts(set *catalog.EndpointSet) error {
	if len(set.Hosts) > hostnames.MaxPerService {
		return ErrInvalid.withf("set %s: %d host names exceed the bound of %d", set.SetKey, len(set.Hosts), hostnames.MaxPerService)
	}
	for _, host := range set.Hosts {
		hasValidName := host.ID != "" && len(host.ID) <= hostnames.MaxLength
		if !hasValidName || len(host.Ports) > maxPorts || max(len(host.Zone), len(host.Hostname)) > maxField {
			return ErrInvalid.withf("set %s: host %q exceeds a bound", set.SetKey, brief.Prefix(host.ID, 64))
		}
	}
	return nil
}
