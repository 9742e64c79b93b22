package mesh

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/mesh/resolver"
	"github.com/federator/federator/mesh/capture"
)

const (
	// reviewRulesEvery is how often the rules and the name servers are checked.
	reviewRulesEvery = time.Second
	nameserversFile  = "/etc/resolv.conf"
)

// keepRules writes the program's nftables rules, and writes them again if they, the name servers or the address change.
func (s *Sidecar) keepRules(node sidecar.Node, names *resolver.Resolver) error {
	rules, err := s.rules(node)
	if err != nil {
		return err
	}
	var captured capture.ProgramCapture
	isRouted := true
	review := func() error {
		text, _ := os.ReadFile(nameserversFile) // without it, resolvers use their default
		names.SetSearchDomains(searchDomains(string(text)))
		next := rules
		next.Nameservers = nameservers(string(text))
		next.Address = s.address()
		wasRouted := isRouted
		if isRouted = hasRoute(next.Nameservers); wasRouted && !isRouted {
			s.options.Log.Warn("the program cannot resolve any name, because this machine has no route to its name servers; connect it, or add "+
				`the line "nameserver 127.0.0.1" to `+nameserversFile+", for which no server needs to run", "nameservers", next.Nameservers)
		}
		if slices.Equal(next.Nameservers, rules.Nameservers) && next.Address == rules.Address {
			if intact, err := captured.Intact(); intact || err != nil {
				return err
			}
			s.options.Log.Warn("the copy of the program's nftables rules that outlives a crash was changed, " +
				"for example by the reload of a firewall; writing them again")
		}
		names.SetNameservers(next.Nameservers, 53)
		if err := captured.Install(next); err != nil {
			return err
		}
		rules = next
		return nil
	}
	if err := review(); err != nil {
		return err
	}
	s.loops.Go(func() {
		defer captured.Close()
		for wait.Poll(s.ctx, reviewRulesEvery) {
			_ = wait.Retry(s.ctx, s.options.Log, "restore the program's nftables rules", wait.AnyError, review) // it fails only at Stop
		}
	})
	return nil
}

// rules describes the program, without its address and its name servers.
func (s *Sidecar) rules(node sidecar.Node) (capture.Program, error) {
	parent, parentErr := s.cgroupID(s.slot.cgroup())
	checks, checksErr := s.cgroupID(s.slot.checkCgroup())
	o := &s.options
	return capture.Program{
		Slot:                    s.slot.number,
		Cgroup:                  s.programCgroup.Cgroup,
		SidecarCgroup:           s.envoyCgroup.Cgroup,
		CheckCgroup:             checks,
		ParentCgroup:            parent.ID,
		OutboundPort:            node.Machine.OutboundPort,
		InboundPort:             node.Machine.InboundPort,
		DNSPort:                 s.slot.dnsPort(),
		Ports:                   o.portNumbers(),
		Loopback:                o.Loopback,
		ExcludeOutboundPorts:    o.ExcludeOutboundPorts,
		ExcludeOutboundNetworks: o.ExcludeOutboundNetworks,
	}, errors.Join(parentErr, checksErr)
}

// cgroupID creates a cgroup if necessary, and identifies it.
func (s *Sidecar) cgroupID(name string) (capture.Cgroup, error) {
	found, err := s.parent.create(name)
	if err != nil {
		return capture.Cgroup{}, fmt.Errorf("prepare the program's nftables rules: %w", err)
	}
	return found.Cgroup, found.dir.Close()
}
