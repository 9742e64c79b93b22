package datadir

import (
	"encoding/json"
	"net"
	"os"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/host/interfaces"
)

// HomesFile lists the hosts in the replica's addresses that belong or belonged to its machine.
func (d Dir) HomesFile() string { return d.Path("homes.json") }

// Homes records which hosts in the replica's addresses belong to this machine, and returns all that ever did.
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
