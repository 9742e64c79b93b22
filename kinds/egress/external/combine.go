package external

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/gateway"
)

// MaxTargets limits the pairs of a host name and a port in one namespace, because each of its sidecars holds them all.
const MaxTargets = 256

// Object is one version of an ExternalService. It is never changed.
type Object struct {
	traffic.Origin
	spec Spec
	// invalid says what is wrong with the spec.
	invalid string
	written time.Time
}

// NewObject validates a spec. unreadable is the error of decoding it, or nil.
func NewObject(origin traffic.Origin, spec Spec, unreadable error) *Object {
	o := &Object{Origin: origin, spec: spec, written: time.Now()}
	switch errs, badName := spec.Validate(), catalog.ValidateLabel("name", origin.Name); {
	case unreadable != nil:
		o.invalid = fmt.Sprintf("cannot decode the object: %v", unreadable)
	case len(errs) > 0:
		o.invalid = errs[0].Error()
	case badName != nil:
		o.invalid = badName.Error()
	}
	return o
}

// decode reads a stored spec. A field of a later release makes it invalid, because it may restrict the service.
func decode(origin traffic.Origin, data []byte) *Object {
	var spec Spec
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&spec)
	return NewObject(origin, spec, err)
}

// Service is an external service as the sidecars of its namespace get it.
type Service struct {
	traffic.Origin
	Spec
	// Within are the parsed Networks.
	Within []netip.Prefix
	// Resolved are the recent addresses of the hosts, as this replica sees them. They are known only for
	// [Service.resolvedHosts].
	Resolved []netip.Prefix
	// FaultEnd is when the directory removes the Fault.
	FaultEnd time.Time
	// Gateway is the one that Via names. It is nil if there is a Refusal.
	Gateway *gateway.Gateway
	// Refusal is set if the object is not accepted. The spec then has only the hosts and ports for which it asks for TLS or
	// for a gateway, and their calls fail with this message, so that a mistake never sends them in plaintext or directly.
	Refusal string
}

// Addresses returns where the hosts are known to be.
func (s *Service) Addresses() []netip.Prefix { return slices.Concat(s.Within, s.Resolved) }

// resolvedHosts returns the hosts whose addresses the replicas look up. With a gateway, a sidecar refuses the connections to
// these addresses that name no host.
func (s *Service) resolvedHosts() []string {
	if s.Via == "" && !s.needsAddresses() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Hosts), IsWildcard)
}

// needsAddresses reports whether a sidecar must recognize some connections before they carry data.
func (s *Service) needsAddresses() bool {
	return len(s.Within) == 0 && slices.ContainsFunc(s.Ports, func(p Port) bool { return p.Protocol == TCP || p.TLS != nil })
}

// Status says what became of an object.
type Status struct {
	Origin     traffic.Origin
	Acceptance traffic.Condition
	// Warnings name the settings of an accepted object that have no effect.
	Warnings []error
}

// Combine returns the services of one namespace, and a status for each object. Earlier objects take precedence.
// zone is the federation's DNS zone.
func Combine(objects []*Object, zone string) (services []*Service, statuses []Status) {
	var taken claims
	var refused []*Service
	for _, o := range objects {
		status := Status{Origin: o.Origin}
		if reason, err := taken.admit(o, zone); err != nil {
			status.Acceptance = traffic.Condition{Reason: reason, Message: err.Error()}
			refused = append(refused, &Service{Origin: o.Origin, Spec: o.spec, Refusal: err.Error()})
		} else {
			s := &Service{Origin: o.Origin, Spec: o.spec, FaultEnd: o.faultEnd()}
			s.Within, _ = o.spec.networks() // it is valid
			taken.add(s)
			status.Acceptance = traffic.Condition{Reason: traffic.Accepted, Message: "the sidecars of the namespace apply it; pods without one do not"}
			status.Warnings = append(o.spec.Warnings(), o.spec.validateExpiry(o.written)...)
		}
		statuses = append(statuses, status)
	}
	for _, s := range refused {
		taken.keepEncrypted(s, zone)
		if s.Via != "" {
			taken.keepFromLeaving(s, zone)
		}
	}
	return taken.services, statuses
}

// claims are the host names and ports that the services of a namespace have.
type claims struct {
	services []*Service
	targets  int
}

func (c *claims) add(s *Service) {
	c.services = append(c.services, s)
	c.targets = c.targets + len(s.Hosts)*len(s.Ports)
}

func (c *claims) admit(o *Object, zone string) (traffic.Reason, error) {
	if o.invalid != "" {
		return traffic.UnsupportedValue, errors.New(o.invalid)
	}
	if i := slices.IndexFunc(c.services, func(s *Service) bool { return s.Name == o.Name }); i >= 0 {
		return traffic.Conflicted, fmt.Errorf("%s has the same name, and takes precedence; delete one of them", c.services[i].Origin)
	}
	for _, host := range o.spec.Hosts {
		if isIn(host, zone) {
			return traffic.UnsupportedValue, fmt.Errorf("%s is in the federation's zone; use a route or a TrafficPolicy for a service", host)
		}
		for _, port := range o.spec.Ports {
			if owner := c.owner(host, port); owner != nil {
				return traffic.Conflicted, fmt.Errorf("%s already has port %d of %s; remove it from one of them", owner.Origin, port.Port, host)
			}
		}
	}
	if c.targets+len(o.spec.Hosts)*len(o.spec.Ports) > MaxTargets {
		return traffic.UnsupportedValue, fmt.Errorf("the namespace would have more than %d pairs of a host name and a port; use wildcards", MaxTargets)
	}
	return traffic.Accepted, nil
}

func (c *claims) owner(host string, port Port) *Service {
	for _, s := range c.services {
		if slices.Contains(s.Hosts, host) && slices.ContainsFunc(s.Ports, port.overlaps) {
			return s
		}
	}
	return nil
}

// keepEncrypted adds what is left of a refused object; see [Service.Refusal]. It has a limit of its own, so that
// it cannot displace a valid object.
func (c *claims) keepEncrypted(refused *Service, zone string) {
	for _, written := range refused.Ports[:min(len(refused.Ports), maxPorts)] {
		port := Port{Port: written.Port, Protocol: HTTP, TLS: &Origination{}}
		if written.TLS == nil || port.validate("") != nil {
			continue
		}
		for _, host := range refused.Hosts[:min(len(refused.Hosts), maxHosts)] {
			if checkHost(host) == nil && !IsWildcard(host) && !isIn(host, zone) && c.owner(host, port) == nil && c.targets < 2*MaxTargets {
				c.add(&Service{Origin: refused.Origin, Spec: Spec{Hosts: []string{host}, Ports: []Port{port}}, Refusal: refused.Refusal})
			}
		}
	}
}
