package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress"
)

const (
	// Account names the service and the service account that "federator install" creates.
	Account = "federator-egress"
	// DefaultService is that of an object which names none.
	DefaultService = "federator-system/" + Account
	// TunnelPort accepts the tunnels of sidecars, and StatusPort serves readiness and metrics.
	TunnelPort, StatusPort = 7441, 7442

	maxNamespaces, maxRegions, maxNetworks = 1024, 64, 64
)

// Spec is the spec of an EgressGateway.
type Spec struct {
	// Namespaces may name the gateway in the field via of their ExternalServices. "*" stands for all.
	// +required
	Namespaces []string `json:"namespaces"`
	// Regions are those whose Envoys carry calls. The Envoys of other regions refuse them.
	// +required
	Regions []Region `json:"regions"`
	// Failover lets calls leave through another of these regions while their own has no working Envoy. Without it, they fail.
	// +optional
	Failover bool `json:"failover,omitempty"`
	// AllowedNetworks are private networks to which the gateway may connect. By default it refuses all private, loopback and
	// link-local addresses, and those of the federation's clusters.
	// +optional
	AllowedNetworks []string `json:"allowedNetworks,omitempty"`
	// Service is the NAMESPACE/NAME of the federated service whose endpoints are the Envoys. They must have the service account of
	// that name. The default is federator-system/federator-egress.
	// +optional
	Service string `json:"service,omitempty"`
}

// Region is a region in which the gateway runs.
type Region struct {
	// Name is the region's name.
	// +required
	Name string `json:"name"`
	// ExitAddresses are the addresses or networks from which outside servers see the connections of this region's Envoys. The Envoys
	// use only the address families that appear here.
	// +required
	ExitAddresses []string `json:"exitAddresses"`
}

// Validate returns everything that is wrong with a spec.
func (s *Spec) Validate() (errs []error) {
	add := func(field string, err error) {
		if err != nil {
			errs = append(errs, traffic.FieldErrorf(field, "%v", err))
		}
	}
	add("namespaces", checkCount(len(s.Namespaces), 1, maxNamespaces))
	add("regions", checkCount(len(s.Regions), 1, maxRegions))
	if len(errs) > 0 {
		return errs
	}
	for i, namespace := range s.Namespaces {
		if namespace != "*" {
			add(fmt.Sprintf("namespaces[%d]", i), catalog.ValidateLabel("namespace", namespace))
		}
	}
	for i, r := range s.Regions {
		at := fmt.Sprintf("regions[%d]", i)
		add(at+".name", catalog.ValidateLabel("region", r.Name))
		if slices.ContainsFunc(s.Regions[:i], func(earlier Region) bool { return earlier.Name == r.Name }) {
			add(at+".name", fmt.Errorf("%.70q is given twice", r.Name))
		}
		if _, err := parseNetworks(at+".exitAddresses", r.ExitAddresses, 1); err != nil {
			errs = append(errs, err)
		}
	}
	if _, err := parseNetworks("allowedNetworks", s.AllowedNetworks, 0); err != nil {
		errs = append(errs, err)
	}
	_, err := s.service()
	add("service", err)
	return errs
}

func (s *Spec) service() (catalog.ServiceName, error) {
	return catalog.ParseServiceName(cmp.Or(s.Service, DefaultService))
}

func checkCount(found, least, most int) error {
	if found < least || found > most {
		return fmt.Errorf("expected %d to %d entries, found %d", least, most, found)
	}
	return nil
}

func parseNetworks(field string, written []string, least int) (all []netip.Prefix, err error) {
	if err := checkCount(len(written), least, maxNetworks); err != nil {
		return nil, traffic.FieldErrorf(field, "%v", err)
	}
	for i, text := range written {
		network, err := egress.ParseNetwork(fmt.Sprintf("%s[%d]", field, i), text)
		if err != nil {
			return nil, err
		}
		all = append(all, network)
	}
	return all, nil
}

// Gateway is a stored EgressGateway. It is never changed.
type Gateway struct {
	Name string
	// Invalid says what is wrong with the spec. The other fields are then empty, so the gateway carries nothing.
	Invalid    string
	Service    catalog.ServiceName
	Namespaces []string
	// Exits has the exit addresses of each region.
	Exits    map[string][]netip.Prefix
	Failover bool
	Allowed  []netip.Prefix
}

// Decode reads a stored spec. A field of a later release makes it invalid, because it may restrict the gateway.
func Decode(name string, data []byte) *Gateway {
	var spec Spec
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&spec); err != nil {
		return &Gateway{Name: name, Invalid: fmt.Sprintf("cannot decode the object: %v", err)}
	}
	if errs := spec.Validate(); len(errs) > 0 {
		return &Gateway{Name: name, Invalid: errs[0].Error()}
	}
	g := &Gateway{Name: name, Namespaces: spec.Namespaces, Failover: spec.Failover, Exits: map[string][]netip.Prefix{}}
	g.Service, _ = spec.service() // the spec is valid
	g.Allowed, _ = parseNetworks("", spec.AllowedNetworks, 0)
	for _, r := range spec.Regions {
		g.Exits[r.Name], _ = parseNetworks("", r.ExitAddresses, 0)
	}
	return g
}

// Admits reports whether a namespace may use the gateway.
func (g *Gateway) Admits(namespace string) bool {
	return slices.Contains(g.Namespaces, namespace) || slices.Contains(g.Namespaces, "*")
}

// Carries reports whether the calls of one region may leave through the Envoys of another, or of the same.
func (g *Gateway) Carries(from, through string) bool {
	return g.Exits[through] != nil && (g.Failover || from == through)
}

// Usable returns a copy of the gateway's service with only the Envoys that the callers of a region may use.
func (g *Gateway) Usable(s *catalog.Service, from string) *catalog.Service {
	usable := &catalog.Service{Name: s.Name, Ports: s.Ports, Evacuations: s.Evacuations, Holds: s.Holds}
	for _, b := range s.Backends {
		if g.Carries(from, b.Region) {
			usable.Backends = append(usable.Backends, b)
		}
	}
	return usable
}

// Working counts the Envoys that can carry calls, in the regions that have some. s is the gateway's service, or nil.
func (g *Gateway) Working(s *catalog.Service) map[string]int {
	working := map[string]int{}
	if s == nil || !slices.ContainsFunc(s.Ports, func(p catalog.Port) bool { return p.Number == TunnelPort }) {
		return working
	}
	for _, b := range s.Backends {
		for _, health := range b.Health {
			if g.Exits[b.Region] != nil && health.Available() {
				working[b.Region]++
			}
		}
	}
	return working
}
