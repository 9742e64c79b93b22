package preview

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/signals/loadreport"
)

// This file has the callers that report nothing themselves.

// judgePlaintext judges the plaintext connections that the sidecars of this replica have accepted.
func (j *judge) judgePlaintext(s *strictmtls.Surveyor) {
	for _, name := range s.Log.Services() {
		callers, more := s.PlaintextCallers(name, func(uint16) bool { return true }, window)
		refused := false
		for _, c := range callers {
			before := j.sidecarOf(j.before, name, c.Port).verdictOn("")
			after := j.sidecarOf(j.after, name, c.Port).verdictOn("")
			if after.Covers(&before.Grant) {
				continue
			}
			refused = true
			call := loadreport.Call{Caller: c.Describe(), Cluster: j.self.Cluster, Connections: c.Rate(time.Now())}
			condition := ""
			if !after.Denied {
				condition = "depending on the method and the path"
			}
			j.refuse(call, fmt.Sprint(name, ":", c.Port), after.reason, condition)
		}
		j.out.MoreCalls = j.out.MoreCalls || more && refused
	}
}

// sidecarOf returns the port of a service's sidecars that report to this replica.
func (j *judge) sidecarOf(s *state, name catalog.ServiceName, number uint16) *compiledPort {
	services := []*catalog.Service{j.before.catalog.Service(name)}
	if j.directory != nil {
		services = slices.Insert(services, 0, j.directory.Service(name, ""))
	}
	for _, service := range services {
		for _, t := range targetsOf(service, name, "", false) {
			if t.Port.Number == number && t.server.Sidecar && t.server.Region == j.self.Region {
				return j.portOf(s, t.server)
			}
		}
	}
	use := serverport.Use{Service: name, Port: catalog.Port{Protocol: catalog.TCP, Number: number}} // it has no endpoint at the moment
	return compile(serverport.OfSidecar(name.Namespace, number, []serverport.Use{use}, s.Conditions, s.TrustDomain, j.self.Cluster))
}

// examineServices finds the servers of this region whose health checks would fail, and those that report no plaintext callers.
func (j *judge) examineServices() {
	var unreported []string
	for _, s := range j.before.Services {
		for _, t := range targetsOf(s, s.Name, "", false) {
			set := t.server.Set
			checked := set.Check != nil && set.Check.Asks() != catalog.CheckTCP && checksPort(set, t.server.Port)
			if t.server.Region != j.self.Region || t.server.Sidecar && !checked {
				continue
			}
			if !t.server.Sidecar && len(set.Identities) == 0 && !j.before.Running().Enforces(t.server) {
				continue
			}
			before := j.portOf(j.before, t.server).verdictOn("")
			after := j.portOf(j.after, t.server).verdictOn("")
			if before.Denied || !after.Denied {
				continue
			}
			if checked {
				j.out.Problems = append(j.out.Problems, fmt.Sprintf("the %s health check of %s in cluster %s would fail, because %s; "+
					"use a tcp check, or another port", set.Check.Asks(), s.Name, set.Cluster, after.reason))
			}
			if !t.server.Sidecar && !slices.Contains(unreported, s.Name.String()) {
				unreported = append(unreported, s.Name.String())
			}
		}
	}
	j.out.Problems = brief.Most(j.out.Problems, maxLines)
	if len(unreported) > 0 {
		const format = "the callers without xDS of %s in region %s, whose servers have no sidecar to report them"
		j.out.Unknown = append(j.out.Unknown, fmt.Sprintf(format, brief.List(unreported, 10), j.self.Region))
	}
}

// checksPort reports whether the health check of a set uses a port.
func checksPort(set *catalog.EndpointSet, p catalog.Port) bool {
	return set.Check.Port == p.Name || set.Check.Port == "" && set.Ports[0] == p
}
