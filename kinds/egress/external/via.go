package external

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/gateway"
)

func (s *Spec) validateVia() (errs []error) {
	if s.Via == "" {
		return nil
	}
	if err := catalog.ValidateLabel("the name of an EgressGateway", s.Via); err != nil {
		errs = append(errs, traffic.FieldErrorf("via", "%v", err))
	}
	if s.has(TCP) && len(s.Networks) == 0 {
		const reason = "a TCP port requires networks, because a call to an address that the replicas have not resolved would leave directly"
		errs = append(errs, traffic.FieldErrorf("via", reason))
	}
	return errs
}

// keepFromLeaving adds what is left of a refused object that names a gateway, so that its calls fail and do not leave directly.
func (c *claims) keepFromLeaving(refused *Service, zone string) {
	within, _ := refused.networks()
	for _, written := range refused.Ports[:min(len(refused.Ports), maxPorts)] {
		port := Port{Port: written.Port, Protocol: written.Protocol}
		if port.validate("") != nil {
			continue
		}
		for _, host := range refused.Hosts[:min(len(refused.Hosts), maxHosts)] {
			recognizable := checkHost(host) == nil && !isIn(host, zone) && (port.Protocol == TLS || !IsWildcard(host))
			if recognizable && c.owner(host, port) == nil && c.targets < 2*MaxTargets {
				spec := Spec{Hosts: []string{host}, Ports: []Port{port}, Via: refused.Via}
				c.add(&Service{Origin: refused.Origin, Spec: spec, Within: within, Refusal: refused.Refusal})
			}
		}
	}
}

// attachGateways gives each accepted service its gateway, or else refuses it. It changes the results of [Combine].
func attachGateways(services []*Service, statuses []Status, gateways map[string]*gateway.Gateway) {
	for _, s := range services {
		if s.Via == "" || s.Refusal != "" {
			continue
		}
		switch g := gateways[s.Via]; {
		case g == nil:
			s.Refusal = fmt.Sprintf("the EgressGateway %s does not exist; an admin must apply it", s.Via)
		case g.Invalid != "":
			s.Refusal = fmt.Sprintf("the EgressGateway %s is invalid: %s", s.Via, g.Invalid)
		case !g.Admits(s.Namespace):
			s.Refusal = fmt.Sprintf("the EgressGateway %s does not list the namespace %s; an admin must add it", s.Via, s.Namespace)
		default:
			s.Gateway = g
			continue
		}
		i := slices.IndexFunc(statuses, func(status Status) bool { return status.Origin == s.Origin })
		statuses[i].Acceptance = traffic.Condition{Reason: traffic.RefNotPermitted, Message: "its calls fail, because " + s.Refusal}
	}
}

// readGateways takes the gateways from the federation's objects, and reports whether they or their grants have changed.
func (d *Directory) readGateways(clusterRegion map[string]string) (changed bool) {
	stored := slices.DeleteFunc(d.catalog.Objects(gateway.CopiedAs, gateway.StoredAs, gateway.GrantsKind), func(o *catalog.Object) bool {
		if o.Kind == gateway.CopiedAs { // it has no effect once its cluster has left
			cluster, _, _ := strings.Cut(o.Name, "/")
			return o.Deleted || clusterRegion[cluster] != o.Version.Region
		}
		return o.Deleted
	})
	if slices.Equal(stored, d.storedGateways) {
		return false
	}
	d.storedGateways = slices.Clone(stored)
	d.gateways = gateway.InEffect(stored, clusterRegion)
	for _, n := range d.namespaces {
		n.outdated = slices.ContainsFunc(n.objects, func(o *Object) bool { return o.spec.Via != "" })
	}
	d.note("") // the gateways' Envoys follow every namespace
	return true
}

// Gateways returns all egress gateways, by name. The caller must not change the map.
func (d *Directory) Gateways() map[string]*gateway.Gateway {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	return d.gateways
}

// Peek returns what [Directory.Services] does, but does not count as a sidecar's use of the namespace.
func (d *Directory) Peek(name string) []*Service {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	if n := d.namespaces[name]; n != nil {
		return n.services
	}
	return nil
}

// ThroughGateways returns the accepted services of all namespaces that have a gateway, in order.
func (d *Directory) ThroughGateways() (all []*Service) {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.readCatalog()
	for _, name := range slices.Sorted(maps.Keys(d.namespaces)) {
		for _, s := range d.namespaces[name].services {
			if s.Gateway != nil {
				all = append(all, s)
			}
		}
	}
	return all
}
