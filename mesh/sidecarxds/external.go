package sidecarxds

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// External services concern only the connections to the outside, on the ports that they declare:
//
//	outbound ─┬─ a TCP port, by address ─> the service's listener ─> the dialed address
//	          └─ a port of HTTP or TLS ─> external/PORT ─┬─ by Host or server name ─> the host, as Envoy resolves it
//	                                                     └─ anything else ─> external/others ─> the egress rules
//
// A match by name never leads to the dialed address, so a forged name opens no other one. A declared address inside
// the cluster's ranges first passes its dst/ cluster, and then external/entry, which decides as outbound does.
const (
	othersName = ir.ExternalPrefix + "others"
	entryName  = ir.ExternalPrefix + "entry"
)

// caller is what the resources for external services depend on, besides the view.
type caller struct {
	source
	namespace    string
	observer     envoy.Observer
	families     families
	systemRoots  string
	certificates clientCertificates
}

// caller returns the server's program as a client.
func (s server) caller(f families, systemRoots string) caller {
	return caller{source: s.source, namespace: s.pod.Namespace, observer: s.observer, families: f, systemRoots: systemRoots}
}

// A target is one port of an external service.
type target struct {
	*external.Service
	port external.Port
	// denied is true if the egress rules do not allow the service, and dryRun if they would not.
	denied, dryRun bool
}

// externals are the external services of a sidecar.
type externals struct {
	caller
	egress sidecar.Egress
	ports  map[uint16][]target
}

func (c caller) externals(v *ir.View) externals {
	egress := c.lookup(v).Egress(c.namespace)
	x := externals{caller: c, egress: egress, ports: map[uint16][]target{}}
	for _, s := range v.External.Services(c.namespace) {
		for _, port := range s.Ports {
			t := target{Service: s, port: port}
			t.denied, t.dryRun = !c.mayCall(egress.Enforced, t), !c.mayCall(egress.DryRun, t)
			// The rules for addresses decide about a denied service, unless that would send its calls in plaintext or directly.
			if !t.denied || port.TLS != nil || s.Via != "" {
				x.ports[port.Number()] = append(x.ports[port.Number()], t)
			}
		}
	}
	return x
}

// mayCall reports whether rules allow a service by its name, or allow every address that it could have.
func (c caller) mayCall(rules *sidecar.EgressRules, t target) bool {
	everywhere := func(unspecified netip.Addr) bool {
		return rules.AllowsNetwork(netip.PrefixFrom(unspecified, 0), t.port.Target())
	}
	return rules.AllowsService(t.Name) ||
		(!c.families.ipv4 || everywhere(netip.IPv4Unspecified())) && (!c.families.ipv6 || everywhere(netip.IPv6Unspecified()))
}

func (x externals) numbers() []uint16 { return slices.Sorted(maps.Keys(x.ports)) }

// targets returns those of a port that have one of some protocols.
func (x externals) targets(port uint16, protocols ...external.Protocol) []target {
	return slices.DeleteFunc(slices.Clone(x.ports[port]), func(t target) bool { return !slices.Contains(protocols, t.port.Protocol) })
}

// refusal returns the response of a host to which no request is forwarded, or a zero status.
func (x externals) refusal(t target) (status uint32, message string) {
	switch {
	case t.Refusal != "" && t.Via != "":
		return http.StatusServiceUnavailable,
			fmt.Sprintf("%s is not accepted, and its requests are not sent directly: %s", t.Origin, t.Refusal)
	case t.Refusal != "":
		return http.StatusServiceUnavailable, fmt.Sprintf("%s is not accepted, and its requests are not sent without TLS: %s", t.Origin, t.Refusal)
	case t.denied:
		return http.StatusForbidden, fmt.Sprintf("no EgressPolicy of the namespace allows %s; add it to allow[].externalServices", t.Origin)
	case x.certificates.lack(t.port):
		return http.StatusServiceUnavailable, missingCertificate(t)
	case t.port.TLS != nil && t.port.TLS.CACertificates == "" && x.systemRoots == sidecar.NoSystemRoots:
		return http.StatusServiceUnavailable,
			fmt.Sprintf("this machine has no CA certificates to verify %s; install them, or set tls.caCertificates", t.Origin)
	}
	return 0, ""
}

// externalFilters returns the filters for an outside address within the cluster's ranges, and the clusters that must
// exist first. It returns nil unless an external service has the port.
func (d destination) externalFilters(v *ir.View) (filters []*listenerv3.Filter, clusters []string) {
	x := caller{source: d.source, namespace: d.namespace, families: d.families}.externals(v)
	if len(x.ports[d.address().Port()]) == 0 {
		return nil, nil
	}
	return hop(entryName, d.address().String()), slices.Sorted(slices.Values(append(x.hops(), entryName)))
}

// inspectionName names a listener that reads the first bytes of the connections to a port, its routes, and the cluster
// that leads to it. A patient one waits for the program without a limit.
func inspectionName(port uint16, patient bool) string {
	if patient {
		return fmt.Sprintf("%s%d/patient", ir.ExternalPrefix, port)
	}
	return fmt.Sprint(ir.ExternalPrefix, port)
}

// externalRoutesBuilder builds the routes of such a listener. They outlive it, for the connections that are draining.
type externalRoutesBuilder struct {
	caller
	server server
	name   string
}

func (b externalRoutesBuilder) Topics() []ir.Topic {
	return append(b.server.topics(), ir.EgressTopic(b.server.pod.Namespace))
}

func (b externalRoutesBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	x := b.externals(v)
	config := envoy.ExternalRoutes(b.name, nil, othersName)
	for port := range x.ports {
		if strings.TrimSuffix(b.name, "/patient") == inspectionName(port, false) {
			hosts := append(x.virtualHosts(port), x.ambiguousHosts(port)...)
			config = envoy.ExternalRoutes(b.name, hosts, othersName, x.refusedAddresses(port)...)
		}
	}
	return []*translate.Resource{translate.EncodeRoutes(config)}
}
