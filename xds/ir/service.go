package ir

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
)

// Service is one service at one moment. It is never changed.
type Service struct {
	Config
	Input locality.Input
	// Revision changes whenever serviceConfig does. No other service has the same.
	Revision uint64
	// Backends has the weighted backends of each cluster that does not follow the port's split.
	Backends map[string][]traffic.Backend
	// formerServers has the identities of versions that have left the routes, and until when
	// clients still accept each.
	formerServers map[string]time.Time
	// joining is set while input has the previous routes; see [joiningVersions].
	joining map[catalog.ServiceName]time.Time
	// soleSharesUntil is when splits of one version lose their shares again; see [Service.followSplitChange].
	soleSharesUntil time.Time
	// expires is when a part of a policy, a former server or the previous routes expire, or zero.
	expires time.Time
}

// Config is the part of a service that listeners, routes and clusters depend on. A change
// of health affects only how many endpoints gRPC may eject.
type Config struct {
	Name catalog.ServiceName
	// scope ends the host in the names of a [LocalView]'s clusters. It is empty for a federated service.
	scope string
	Ports []catalog.Port // those of TCP
	MTLS  *catalog.MTLS  // nil without a policy
	// Servers are the SPIFFE IDs that clients accept. With a policy there is at least one,
	// because clients take an empty list for "anybody".
	Servers []string
	// Sidecars are the SPIFFE IDs of the endpoints that have a sidecar, in order.
	Sidecars []string
	// OnlySidecars is true if there are such endpoints, and no others.
	OnlySidecars bool
	Policy       traffic.Effective
	// Telemetry is nil if Envoy records nothing.
	Telemetry *traffic.TelemetrySettings
	// LimitsCallers is true if access depends on the caller; see [envoy.lendsIdentity].
	LimitsCallers bool
	// SeparateNetworks is true if endpoints can be lanes. It does not depend on the current endpoints,
	// because Envoy replaces its connections when a cluster changes.
	SeparateNetworks bool
	// Clusters has all clusters by their base names.
	Clusters map[string]ClusterSpec
	// Rules has the rules for Envoy and for gRPC, in order of precedence.
	Rules map[traffic.Client][]Rule
	// shares divide the requests of the clusters that have several versions.
	shares map[sharesKey][]share
	// clientRegion selects the shares. It is set only by [Config.SeenFrom].
	clientRegion string
}

func newService(in locality.Input, scope, trustDomain string, now time.Time) *Service {
	s := &Service{Input: in, Config: Config{Name: in.Service.Name, scope: scope, MTLS: in.Conditions.MTLS[in.Service.Name.String()]}}
	if scope == "" { // only sidecars and gateways call a local Service, and they choose mTLS for each endpoint
		s.MTLS = serverport.MTLSOf(in.Conditions, in.Service)
	}
	s.Ports = lists.Filter(in.Service.Ports, func(p catalog.Port) bool { return p.Protocol == catalog.TCP })
	s.CompileRules(in.Service.Traffic, now)
	s.addShares(in.Service.Traffic)
	s.limitEjection(trustDomain)
	s.Telemetry = in.Service.Traffic.ActiveTelemetry()
	s.SeparateNetworks = in.Conditions.Topology.Separate()
	s.Sidecars = sidecarIdentities(in.Service, trustDomain)
	s.OnlySidecars = len(s.Sidecars) > 0 && !hasEndpointWithoutSidecar(in.Service)
	if s.MTLS != nil {
		s.LimitsCallers = limitsCallers(in.Conditions.Access, in.Service)
		s.Servers = serverport.SortedOrDenyAll(serverIdentities(in.Service, trustDomain), trustDomain)
	}
	return s
}

// serverIdentities returns the identities of a service and of its versions.
func serverIdentities(s *catalog.Service, trustDomain string) []string {
	ids := identitiesOf(s, trustDomain)
	for _, version := range s.Versions {
		ids = append(ids, identitiesOf(version, trustDomain)...)
	}
	return ids
}

func identitiesOf(s *catalog.Service, trustDomain string) []string {
	return lists.FlatMap(s.Backends, func(b catalog.Backend) []string { return b.Set.SPIFFEIDs(trustDomain) })
}

// keepFormerServers lets clients accept the servers of a version for [RemovalTimeout] after it has
// left the routes. Clients keep its endpoints until they are ready for those that replace it. An
// identity that is removed from a service or a version is not kept.
func (s *Service) keepFormerServers(previous *Service, trustDomain string, now time.Time) {
	if s.MTLS == nil || previous == nil || previous.MTLS == nil {
		return
	}
	former := map[string]time.Time{}
	maps.Copy(former, previous.formerServers)
	for target, version := range previous.Input.Service.Versions {
		if s.Input.Service.Versions[target] == nil && version.Name != s.Name {
			for _, id := range identitiesOf(version, trustDomain) {
				former[id] = now.Add(RemovalTimeout)
			}
		}
	}
	maps.DeleteFunc(former, func(id string, until time.Time) bool { return !now.Before(until) || slices.Contains(s.Servers, id) })
	for id, until := range former {
		s.Servers, s.expires = append(s.Servers, id), wait.Earliest(s.expires, until)
	}
	slices.Sort(s.Servers)
	s.formerServers = former
}

// port finds a port by its number or name.
func (o *Config) port(written string) (catalog.Port, bool) {
	return o.first(func(p catalog.Port) bool { return written != "" && written == p.Name || written == PortNumber(p) })
}

func (o *Config) first(is func(catalog.Port) bool) (catalog.Port, bool) {
	return lists.Find(o.Ports, is)
}

// defaultPort is where a client goes that names no port and speaks a protocol.
func (o *Config) defaultPort(protocol string) (catalog.Port, bool) {
	if p, ok := o.port(protocol); ok {
		return p, true
	}
	if p, ok := o.first(func(p catalog.Port) bool { return p.AppProtocol == protocol }); ok {
		return p, true
	}
	return o.first(func(catalog.Port) bool { return true })
}

// RoutedPort returns the port that a client reaches if it names a port, or none. A redirect applies
// by number, even after the plaintext port was removed.
func (o *Config) RoutedPort(written, protocol string) (catalog.Port, bool) {
	p, ok := o.port(written)
	if written == "" {
		p, ok = o.defaultPort(protocol)
	}
	if n, err := strconv.ParseUint(written, 10, 16); err == nil {
		p.Number = uint16(n)
	}
	if o.MTLS != nil && o.MTLS.Redirect[p.Number] != 0 {
		p, ok = o.port(strconv.Itoa(int(o.MTLS.Redirect[p.Number])))
	}
	return p, ok
}

func (o *Config) Host() string { return o.Name.Name + "." + o.Name.Namespace }

func (o *Config) Cluster(p catalog.Port) string { return o.Host() + o.scope + ":" + PortNumber(p) }

// tlsSeparator separates the base name of a cluster from the digest of its TLS settings.
const tlsSeparator = "/mtls-"

// GRPCClusterName is the name of a port's cluster for gRPC clients. They apply new TLS settings
// to new connections only, and keep a connection as long as its cluster exists. So the name
// changes with the settings. Envoy replaces the connections of a changed cluster by itself, and
// always uses the base name.
func (o *Config) GRPCClusterName(p catalog.Port) string { return o.Cluster(p) + o.TLSSuffix(p) }

// TLSSuffix ends the names of all clusters of a port for gRPC clients.
func (o *Config) TLSSuffix(p catalog.Port) string {
	if !o.MTLS.Covers(p) {
		return ""
	}
	return tlsSeparator + Digest(o.Servers...)
}

// PatientSuffix ends the name of the copy of a cluster that waits long for a handshake.
const PatientSuffix = "/patient"

// BaseName returns the name of a cluster without the digest of its TLS settings, and without [PatientSuffix]. It is also the
// name of the cluster's endpoints.
func BaseName(cluster string) string {
	if base, sum, found := strings.Cut(cluster, tlsSeparator); found && len(sum) == DigestLength {
		return base
	}
	return strings.TrimSuffix(cluster, PatientSuffix)
}

// AcceptedServers returns the servers that a client of a port may be connected to.
func (o *Config) AcceptedServers(p catalog.Port) []string {
	if !o.MTLS.Covers(p) {
		return []string{Wildcard}
	}
	return o.Servers
}

func PortNumber(p catalog.Port) string { return strconv.Itoa(int(p.Number)) }

// ParseTarget reads NAME.NAMESPACE[.svc.ZONE][:PORT]. The name is zero if it is none.
func ParseTarget(target, zone string) (name catalog.ServiceName, port string) {
	host, port, _ := strings.Cut(strings.ToLower(target), ":")
	host = strings.TrimSuffix(strings.TrimSuffix(host, "."), ".svc."+zone)
	name.Name, name.Namespace, _ = strings.Cut(host, ".")
	if name.Validate() != nil {
		return catalog.ServiceName{}, ""
	}
	return name, port
}
