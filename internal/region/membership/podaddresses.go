package membership

import (
	"net"
	"strings"
)

// PodAddresses returns the addresses inside the local cluster of a replica that advertises the
// given peer address. It returns none for the replicas of other clusters. The first address is the
// replica's DNS name. The second is the pod's IP address on record, in case the cluster's DNS is down.
func (m *Members) PodAddresses(region, name, advertised string) []string {
	if m.Nearby == "" || region != m.Self.Region {
		return nil
	}
	named := strings.ReplaceAll(m.Nearby, SiblingName, name)
	_, port, _ := net.SplitHostPort(named)
	for _, s := range m.Siblings() {
		switch {
		case s.Name != name:
		case s.Cluster != m.Self.Cluster:
			return nil
		case hostOf(s.DNSAddress) == "":
			return []string{named}
		default:
			return []string{named, net.JoinHostPort(hostOf(s.DNSAddress), port)}
		}
	}
	// A replica that is leaving has no record, but still votes. It is behind the same load balancer.
	if hostOf(advertised) == hostOf(m.Self.PeerAddress) {
		return []string{named}
	}
	return nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
