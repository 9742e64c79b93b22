package egress

import (
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
)

// Kind is the kind of the policies in Kubernetes. They are never stored in the federation.
const Kind traffic.Kind = "EgressPolicy"

const (
	// maxList limits the rules of a policy, and the networks and ports of a rule.
	maxList = 64
	// MaxNetworks limits the networks in all policies of a namespace, because each of its sidecars holds them all.
	MaxNetworks = 1024
)

// Policy is the spec of an EgressPolicy.
type Policy struct {
	// DefaultDeny denies every TCP connection to the outside that no allow rule matches. Allow rules imply it.
	// +optional
	DefaultDeny bool `json:"defaultDeny,omitempty"`
	// Allow lists the connections that are allowed, in addition to those that other policies of the namespace allow.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Allow []Rule `json:"allow,omitzero"`
	// DryRun reports what the policy would deny, and does not enforce it.
	// +optional
	DryRun bool `json:"dryRun,omitempty"`
}

// Rule allows the connections to some ports of some networks, or to some external services.
//
// +kubebuilder:validation:XValidation:rule="has(self.networks) != has(self.externalServices)",message="expected either networks or externalServices"
// +kubebuilder:validation:XValidation:rule="has(self.networks) || !has(self.ports)",message="ports requires networks; an ExternalService lists its own ports"
type Rule struct {
	// ExternalServices are the names of ExternalServices in the namespace, or "*" for all of them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:Pattern=`^(\*|[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)$`
	ExternalServices []string `json:"externalServices,omitzero"`
	// Networks are written as 203.0.113.0/24 or 2001:db8::/32, or as a single address. 0.0.0.0/0 does not include IPv6.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=49
	// +kubebuilder:validation:items:XValidation:rule="isIP(self) || isCIDR(self) && [cidr(self)] == [cidr(self).masked()]",message="expected an IP address, or a network such as 203.0.113.0/24 whose host bits are zero; for a host name, declare an ExternalService"
	Networks []string `json:"networks,omitzero"`
	// Ports are TCP ports. Without them, all ports are allowed.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:Minimum=1
	// +kubebuilder:validation:items:Maximum=65535
	Ports []int32 `json:"ports,omitzero"`
}

// exceptions returns what the policy allows, or its first mistake.
func (p *Policy) exceptions() (all []sidecar.EgressException, err error) {
	if err := checkLength("allow", p.Allow); err != nil {
		return nil, err
	}
	for i, rule := range p.Allow {
		at := fmt.Sprintf("allow[%d]", i)
		if rule.ExternalServices != nil {
			if err := rule.checkServices(at); err != nil {
				return nil, err
			}
			continue
		}
		ports, err := rule.ports(at + ".ports")
		if err != nil {
			return nil, err
		}
		if len(rule.Networks) == 0 || len(rule.Networks) > maxList {
			return nil, traffic.FieldErrorf(at+".networks", "expected 1 to %d entries, found %d", maxList, len(rule.Networks))
		}
		for j, written := range rule.Networks {
			network, err := ParseNetwork(fmt.Sprintf("%s.networks[%d]", at, j), written)
			if err != nil {
				return nil, err
			}
			all = append(all, sidecar.EgressException{Network: network, Ports: ports})
		}
	}
	return all, nil
}

// services returns the names of the external services that the policy allows.
func (p *Policy) services() (names []string) {
	for _, rule := range p.Allow {
		names = append(names, rule.ExternalServices...)
	}
	return names
}

func (r *Rule) checkServices(at string) error {
	if r.Networks != nil || r.Ports != nil {
		return traffic.FieldErrorf(at, "a rule with externalServices cannot have networks or ports; write a second rule")
	}
	for i, name := range r.ExternalServices {
		if name != "*" && catalog.ValidateLabel("", name) != nil {
			field := fmt.Sprintf("%s.externalServices[%d]", at, i)
			return traffic.FieldErrorf(field, `expected the name of an ExternalService in the namespace, or "*", found %.80q`, name)
		}
	}
	return checkLength(at+".externalServices", r.ExternalServices)
}

// checkLength refuses an empty list, which a reader could take for "all" or for "none". The list may be absent.
func checkLength[T any](field string, list []T) error {
	if list != nil && (len(list) == 0 || len(list) > maxList) {
		return traffic.FieldErrorf(field, "expected 1 to %d entries, found %d", maxList, len(list))
	}
	return nil
}

func (r *Rule) ports(field string) (ports []uint16, err error) {
	if err := checkLength(field, r.Ports); err != nil {
		return nil, err
	}
	for _, port := range r.Ports {
		if port < 1 || port > math.MaxUint16 {
			return nil, traffic.FieldErrorf(field, "expected numbers from 1 to %d, found %d", math.MaxUint16, port)
		}
		ports = append(ports, uint16(port))
	}
	slices.Sort(ports)
	return slices.Compact(ports), nil
}

// ParseNetwork reads a network or a single address, which is the value of a field.
func ParseNetwork(field, written string) (netip.Prefix, error) {
	network, err := netip.ParsePrefix(written)
	if address, notAddress := netip.ParseAddr(written); notAddress == nil && address.Zone() == "" {
		network = netip.PrefixFrom(address, address.BitLen())
		err = nil
	}
	switch {
	case err != nil || network.Addr().Is4In6():
		return network, traffic.FieldErrorf(field, "expected an IP address or a network such as 203.0.113.0/24, found %.60q", written)
	case network != network.Masked():
		return network, traffic.FieldErrorf(field, "%s has host bits; write %s or %s", network, network.Masked(), network.Addr())
	}
	return network, nil
}
