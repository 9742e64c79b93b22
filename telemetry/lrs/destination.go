package lrs

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/xds/ir"
)

// Destination is where the requests of a load report went.
type Destination struct {
	// Version is the backend that served on behalf of Service, or else Service itself.
	Service, Version catalog.ServiceName
	Locality         catalog.Locality
	Cluster          string
	// Local is true if Service is a Service of the replica's cluster, and not the federated service of that name.
	Local bool
	// External is true if Service is an external service of the caller's namespace.
	External bool
}

// serviceOfCluster returns the service of an xDS cluster, whose name starts with
// NAME.NAMESPACE:PORT. It returns the zero name for any other cluster.
func serviceOfCluster(cluster string) (service catalog.ServiceName) {
	host, _, hasPort := strings.Cut(cluster, ":")
	service.Name, service.Namespace, _ = strings.Cut(host, ".")
	if !hasPort || service.Validate() != nil {
		return catalog.ServiceName{}
	}
	return service
}

// destinationOf reads a locality whose sub-zone is CLUSTER[/weight-N][/degraded][@NAMESPACE/NAME].
func destinationOf(service catalog.ServiceName, at *corev3.Locality) Destination {
	d := Destination{Service: service, Version: service, Locality: catalog.Locality{Region: at.GetRegion(), Zone: at.GetZone()}}
	group, version, named := strings.Cut(at.GetSubZone(), "@")
	d.Cluster, _, _ = strings.Cut(group, "/")
	if named {
		d.Version.Namespace, d.Version.Name, _ = strings.Cut(version, "/")
	}
	return d
}

// exists reports whether the catalog has endpoints at the destination.
func (d *Destination) exists(v *ir.View) bool {
	if d.External {
		return slices.ContainsFunc(v.External.Services(d.Service.Namespace), func(s *external.Service) bool { return s.Name == d.Service.Name })
	}
	var s *ir.Service
	if d.Local {
		s = v.Local.Service(d.Service, "")
	} else {
		s = v.Service(d.Service)
	}
	if s == nil {
		return false
	}
	for _, version := range append(slices.Collect(maps.Values(s.Input.Service.Versions)), s.Input.Service) {
		if version == nil || version.Name != d.Version {
			continue
		}
		for _, b := range version.Backends {
			if b.Region == d.Locality.Region && b.Set.Cluster == d.Cluster &&
				slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Zone == d.Locality.Zone }) {
				return true
			}
		}
	}
	return false
}

const (
	recheckDestination = time.Second
	// destinationGrace is how long reports may still name a destination that has disappeared.
	// The last requests to a version that was rolled back arrive after its removal.
	destinationGrace = 10 * time.Second
)

// destinations keeps clients from inventing services, versions and localities. It remembers when
// each reported destination was last found in the catalog, which therefore bounds its size.
type destinations struct {
	mu    sync.Mutex
	found map[Destination]foundDestination
	swept time.Time
}

type foundDestination struct {
	Destination
	at time.Time
}

// accept reports whether a destination exists, or just did. It replaces the strings of d, which
// are parts of a client's possibly long text, with shared copies.
func (known *destinations) accept(d *Destination, v *ir.View, now time.Time) bool {
	known.mu.Lock()
	defer known.mu.Unlock()
	if now.Sub(known.swept) > destinationGrace {
		maps.DeleteFunc(known.found, func(_ Destination, f foundDestination) bool { return now.Sub(f.at) > destinationGrace })
		known.swept = now
	}
	f, seen := known.found[*d]
	if now.Sub(f.at) > recheckDestination && d.exists(v) {
		if !seen {
			f.Destination = d.clone()
		}
		f.at = now
		known.found[f.Destination] = f
	}
	*d = f.Destination
	return now.Sub(f.at) <= destinationGrace
}

func (d Destination) clone() Destination {
	for _, s := range []*string{&d.Service.Namespace, &d.Service.Name, &d.Version.Namespace, &d.Version.Name, &d.Locality.Region, &d.Locality.Zone, &d.Cluster} {
		*s = strings.Clone(*s)
	}
	return d
}

// readExternalLoad adds the calls of a sidecar to an external service of its own namespace.
func (s *Server) readExternalLoad(cluster *endpointv3.ClusterStats, report *Report, now time.Time) {
	service, protocol, ok := ir.ParseExternalCluster(cluster.GetClusterName())
	if !ok { // a hop inside Envoy
		return
	}
	_, namespace := ir.WorkloadName(report.Caller)
	for _, stats := range cluster.GetUpstreamLocalityStats() {
		load, possible := loadOf(stats)
		if protocol != external.HTTP { // Envoy counts a connection as a request that never has an outcome
			load.Requests = stats.GetTotalIssuedRequests() + load.Errors
			possible = possible && stats.GetTotalIssuedRequests() <= maxReportedRequests
		}
		if possible && load.Requests == 0 {
			continue
		}
		load.Destination = Destination{
			Service: service, Version: service, Locality: catalog.Locality{Region: external.Region}, Cluster: external.Region, External: true,
		}
		if !possible || service.Namespace != namespace || len(report.Loads) >= maxLoads || !s.destinations.accept(&load.Destination, s.view, now) {
			report.Ignored++
			continue
		}
		report.Loads = append(report.Loads, load)
	}
}
