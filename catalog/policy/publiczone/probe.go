package publiczone

import (
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

// Probe says how other regions can tell whether a gateway serves a host name at its public address.
//
// It is published as the only entry of [catalog.Endpoint.Ports]. The set has no port of that name, so the entry means
// nothing to any client, nor to a release that does not probe.
type Probe struct {
	Protocol Protocol
	Port     uint16
}

// Protocol is what a [Probe] speaks.
type Protocol string

// The protocols. TCP stands for every listener that passes its connections on to a backend.
const (
	HTTPS Protocol = "https"
	HTTP  Protocol = "http"
	TCP   Protocol = "tcp"
)

// Protocols lists them, the most telling one first.
func Protocols() []Protocol { return []Protocol{HTTPS, HTTP, TCP} }

// Ports returns the value of [catalog.Endpoint.Ports].
func (p Probe) Ports() map[string]uint16 { return map[string]uint16{string(p.Protocol): p.Port} }

// ProbeOf returns the probe of an endpoint. ok is false if an earlier release has published it.
func ProbeOf(e *catalog.Endpoint) (p Probe, ok bool) {
	for _, protocol := range Protocols() {
		if port := e.Ports[string(protocol)]; port != 0 {
			return Probe{protocol, port}, true
		}
	}
	return p, false
}

// HasProbes reports whether every endpoint of a set has a probe.
func HasProbes(set *catalog.EndpointSet) bool {
	return !slices.ContainsFunc(set.Endpoints, func(e catalog.Endpoint) bool {
		_, ok := ProbeOf(&e)
		return !ok
	})
}

// HostOf returns the host name that a service stands for. It may start with "*.".
func HostOf(name catalog.ServiceName, zone string) string {
	return strings.Join(append(Labels(name), zone), ".")
}
