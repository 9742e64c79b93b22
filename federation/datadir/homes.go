package datadir

import (
	"encoding/json"
	"net"
	"os"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/interfaces"
)

// HomesFile lists the IPs that the replica advertises and that its machine has or once had. If such an IP is missing, the machine
// has lost it. Any other advertised IP may be that of a NAT or a load balancer, which the machine never has.
func (d Dir) HomesFile() string { return d.Path("homes.json") }

// Homes updates [Dir.HomesFile] from the machine's current addresses, and returns the new list.
func (d Dir) Homes(self catalog.Replica, m interfaces.Machine) ([]string, error) {
	var stored []string
	if b, err := os.ReadFile(d.HomesFile()); err == nil {
		_ = json.Unmarshal(b, &stored) // a damaged file is rewritten
	}
	var hosts []string
	for _, address := range []string{self.PeerAddress, self.GossipAddress, self.DNSAddress} {
		host, _, _ := net.SplitHostPort(address)
		if !slices.Contains(hosts, host) && (m.HasHost(host) || slices.Contains(stored, host)) {
			hosts = append(hosts, host)
		}
	}
	if slices.Equal(hosts, stored) {
		return hosts, nil
	}
	return hosts, WriteJSON(d.HomesFile(), hosts)
}
