package xds

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
	"github.com/federator/federator/locality"
)

// service is one service at one moment. It is never changed.
type service struct {
	serviceConfig
	input locality.Input
	// expires is when a part of a policy ends, or zero.
	expires time.Time
}

// serviceConfig is the part of a service that listeners, routes and clusters depend on. A health change
// does not affect it.
type serviceConfig struct {
	name  catalog.ServiceName
	ports []catalog.Port // those of TCP
	mtls  *catalog.MTLS  // nil without a policy
	// servers are the SPIFFE IDs that clients accept. With a policy there is at least one,
	// because clients take an empty list for "anybody".
	servers []string
	policy  traffic.Effective
}

func newService(in locality.Input, trustDomain string, now time.Time) *service {
	s := &service{input: in, serviceConfig: serviceConfig{name: in.Service.Name, mtls: in.Conditions.MTLS[in.Service.Name.String()]}}
	s.policy, s.expires = activePolicy(in.Service.Traffic.ServicePolicy(), now)
	for _, p := range in.Service.Ports {
		if p.Protocol == catalog.TCP {
			s.ports = append(s.ports, p)
		}
	}
	if s.mtls != nil {
		for _, b := range in.Service.Backends {
			s.servers = append(s.servers, b.Set.SPIFFEIDs(trustDomain)...)
		}
		s.servers = sortedOrDenyAll(s.servers, trustDomain)
	}
	return s
}

// port finds a port by its number or name.
func (o *serviceConfig) port(written string) (catalog.Port, bool) {
	return o.first(func(p catalog.Port) bool { return written != "" && written == p.Name || written == number(p) })
}

func (o *serviceConfig) first(is func(catalog.Port) bool) (catalog.Port, bool) {
	if i := slices.IndexFunc(o.ports, is); i >= 0 {
		return o.ports[i], true
	}
	return catalog.Port{}, false
}

// defaultPort is where a client goes that names no port and speaks a protocol.
func (o *serviceConfig) defaultPort(protocol string) (catalog.Port, bool) {
	if p, ok := o.port(protocol); ok {
		return p, true
	}
	if p, ok := o.first(func(p catalog.Port) bool { return p.AppProtocol == protocol }); ok {
		return p, true
	}
	return o.first(func(catalog.Port) bool { return true })
}

// route returns the base name of the cluster for a client that names a port, or none.
func (o *serviceConfig) route(written, protocol string) (cluster string, ok bool) {
	p, ok := o.routedPort(written, protocol)
	return o.cluster(p), ok
}

// routedPort returns the port that such a client reaches. A redirect applies by number, even
// after the plaintext port was removed.
func (o *serviceConfig) routedPort(written, protocol string) (catalog.Port, bool) {
	p, ok := o.port(written)
	if written == "" {
		p, ok = o.defaultPort(protocol)
	}
	if n, err := strconv.ParseUint(written, 10, 16); err == nil {
		p.Number = uint16(n)
	}
	if o.mtls != nil && o.mtls.Redirect[p.Number] != 0 {
		p, ok = o.port(strconv.Itoa(int(o.mtls.Redirect[p.Number])))
	}
	return p, ok
}

func (o *serviceConfig) host() string { return o.name.Name + "." + o.name.Namespace }

func (o *serviceConfig) cluster(p catalog.Port) string { return o.host() + ":" + number(p) }

// tlsSuffix separates the base name of a cluster from the digest of its TLS settings.
const tlsSuffix = "/mtls-"

// grpcClusterName is the name of a port's cluster for gRPC clients. They apply new TLS settings
// to new connections only, and keep a connection as long as its cluster exists. So the name
// changes with the settings. Envoy replaces the connections of a changed cluster by itself, and
// always uses the base name.
func (o *serviceConfig) grpcClusterName(p catalog.Port) string {
	if !o.mtls.Covers(p) {
		return o.cluster(p)
	}
	return o.cluster(p) + tlsSuffix + digest(o.servers...)
}

// baseName returns the name of a cluster without the digest of its TLS settings. It is also the
// name of the cluster's endpoints.
func baseName(cluster string) string {
	if base, sum, found := strings.Cut(cluster, tlsSuffix); found && len(sum) == digestLength {
		return base
	}
	return cluster
}

// acceptedServers returns the servers that a client of a port may be connected to.
func (o *serviceConfig) acceptedServers(p catalog.Port) []string {
	if !o.mtls.Covers(p) {
		return []string{wildcard}
	}
	return o.servers
}

func number(p catalog.Port) string { return strconv.Itoa(int(p.Number)) }

// parseTarget reads NAME.NAMESPACE[.svc.ZONE][:PORT]. The name is zero if it is none.
func parseTarget(target, zone string) (name catalog.ServiceName, port string) {
	host, port, _ := strings.Cut(strings.ToLower(target), ":")
	host = strings.TrimSuffix(strings.TrimSuffix(host, "."), ".svc."+zone)
	name.Name, name.Namespace, _ = strings.Cut(host, ".")
	if name.Validate() != nil {
		return catalog.ServiceName{}, ""
	}
	return name, port
}
