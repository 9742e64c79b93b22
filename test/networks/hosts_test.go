//go:build e2e

package networks

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/federator/federator/test/internal/world"
)

// The last byte of the private addresses in every region.
const (
	firstReplica = 2
	firstPod     = 11
	canaryPod    = 14
	firstGateway = 21
	balancerHost = 30
	clientHost   = 40
)

// private returns an address in the region's own subnet, to which no other region has a route.
func (r *region) private(n int) string { return fmt.Sprint(r.subnet, ".", n) }

// publicHost returns a host with a private address and an address on the WAN. Its firewall admits
// connections from other regions only to the given ports.
func (w *site) publicHost(r *region, name string, n int, ports ...string) *world.Machine {
	w.Helper()
	h := w.Machine(r.name, name)
	h.Exec("ip", "address", "add", r.private(n)+"/24", "dev", "eth0").OK(w)
	rules := []string{"ct state established,related accept", "iif lo accept", fmt.Sprintf("ip saddr { %s, %s/24 } accept", publicPrefix(h), r.private(0))}
	for _, port := range ports {
		rules = append(rules, port+" accept")
	}
	const firewall = "table ip firewall { chain input { type filter hook input priority 0; policy drop; %s; }; }"
	h.Exec("nft", fmt.Sprintf(firewall, strings.Join(rules, "; "))).OK(w)
	return h
}

// privateHost returns a host that has only private addresses, and routes only to its own region.
func (w *site) privateHost(r *region, name string, addresses ...string) *world.Machine {
	w.Helper()
	h := w.Machine(r.name, name)
	script := "route flush all\naddress flush dev eth0\n"
	for _, address := range addresses {
		script += "address add " + address + "/24 dev eth0\n"
	}
	script += fmt.Sprintf("route add %s dev eth0\n", publicPrefix(h))
	h.Exec("ip", "-batch", w.File("ip.batch", script)).OK(w)
	return h
}

func publicPrefix(h *world.Machine) netip.Prefix { return netip.PrefixFrom(h.IP(), 16).Masked() }

// daemon notes a process that a scenario may kill.
func (w *site) daemon(p *world.Process) *world.Process {
	w.daemons = append(w.daemons, p)
	return p
}

// restartDaemons starts the daemons that are not running.
func (w *site) restartDaemons() {
	w.Helper()
	for _, p := range w.daemons {
		if !p.Running() {
			p.Restart()
		}
	}
}
