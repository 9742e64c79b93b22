//go:build e2e

package networks

import (
	"bytes"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/internal/network"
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
func (w *world) publicHost(r *region, name string, n int, ports ...string) *network.Host {
	w.Helper()
	h, err := w.net.Host(r.name, name)
	w.must(err)
	w.runOn(h, exec.Command("ip", "address", "add", r.private(n)+"/24", "dev", "eth0"))
	rules := []string{"ct state established,related accept", "iif lo accept", fmt.Sprintf("ip saddr { %s, %s/24 } accept", publicPrefix(h), r.private(0))}
	for _, port := range ports {
		rules = append(rules, port+" accept")
	}
	w.runOn(h, exec.Command("nft", "table ip firewall { chain input { type filter hook input priority 0; policy drop; "+strings.Join(rules, "; ")+"; }; }"))
	return h
}

// privateHost returns a host that has only private addresses, and routes only to its own region.
func (w *world) privateHost(r *region, name string, addresses ...string) *network.Host {
	w.Helper()
	h, err := w.net.Host(r.name, name)
	w.must(err)
	script := "route flush all\naddress flush dev eth0\n"
	for _, address := range addresses {
		script += "address add " + address + "/24 dev eth0\n"
	}
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf("%sroute add %s dev eth0\n", script, publicPrefix(h)))
	w.runOn(h, cmd)
	return h
}

func publicPrefix(h *network.Host) netip.Prefix { return netip.PrefixFrom(h.IP(), 16).Masked() }

// runOn runs a command on a host, and ends the test if it fails.
func (w *world) runOn(h *network.Host, cmd *exec.Cmd) string {
	w.Helper()
	out, err := outputOn(h, cmd)
	w.must(err)
	return out
}

func outputOn(h *network.Host, cmd *exec.Cmd) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := h.Start(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return "", fmt.Errorf("%v on %v: %w\n%s%s", cmd.Args, h, err, &stderr, &stdout)
	}
	return stdout.String(), nil
}

// daemon is a program on a host that a scenario can kill and start again.
type daemon struct {
	*child.Process
	host    *network.Host
	log     string
	command func() *exec.Cmd
}

// daemon starts a program that is killed with the world.
func (w *world) daemon(h *network.Host, name string, command func() *exec.Cmd) *daemon {
	w.Helper()
	d := &daemon{host: h, log: filepath.Join(w.Dir, h.Region(), name+".log"), command: command}
	w.start(d)
	w.daemons = append(w.daemons, d)
	w.Cleanup(func() { d.Kill() }) // the process may be a later one by then
	return d
}

// start starts the daemons that are not running.
func (w *world) start(daemons ...*daemon) {
	w.Helper()
	for _, d := range daemons {
		if !d.Running() {
			var err error
			d.Process, err = child.Launch(d.host.Start, d.log, d.command())
			w.must(err)
		}
	}
}
