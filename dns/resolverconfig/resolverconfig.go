// Package resolverconfig writes the configurations with which resolvers and proxies use the zone. docs/clients shows and explains
// them, and test/resolvers runs them with the real programs.
package resolverconfig

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/federator/federator/catalog"
)

// Programs returns the names of the programs that have a configuration.
func Programs() []string {
	return []string{"unbound", "dnsmasq", "coredns", "systemd-resolved", "nginx", "haproxy"}
}

// Input has what differs between the configurations of two regions.
type Input struct {
	Zone string
	// Own are the DNS addresses of the region's replicas.
	Own []netip.AddrPort
	// Others are those of other regions' replicas, which recognize the region's clients by ClientNetworks.
	Others         []netip.AddrPort
	ClientNetworks []netip.Prefix
	// Service, PortName and Port are where a proxy sends its requests.
	Service  catalog.ServiceName
	PortName string
	Port     uint16
}

// validate keeps anything but names out of a configuration file.
func (in Input) validate() error {
	errs := []error{
		catalog.ValidateLabel("namespace", in.Service.Namespace),
		catalog.ValidateLabel("service", in.Service.Name),
		catalog.ValidateLabel("port name", in.PortName),
	}
	for label := range strings.SplitSeq(in.Zone, ".") {
		errs = append(errs, catalog.ValidateLabel("zone label", label))
	}
	if len(in.Own) == 0 {
		errs = append(errs, errors.New("no replica of the region has a DNS address; pass --dns-address HOST:PORT to the agents"))
	}
	return errors.Join(errs...)
}

// Render returns the configuration for one of [Programs].
func Render(program string, in Input) (string, error) {
	if err := in.validate(); err != nil {
		return "", err
	}
	switch program {
	case "unbound":
		return unbound(in), nil
	case "dnsmasq":
		return dnsmasq(in), nil
	case "coredns":
		return coreDNS(in), nil
	case "systemd-resolved":
		return resolved(in), nil
	case "nginx":
		return nginx(in), nil
	case "haproxy":
		return haproxy(in), nil
	}
	return "", fmt.Errorf("the program %q is unknown", program)
}
