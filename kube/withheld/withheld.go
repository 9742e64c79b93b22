// Package withheld reports the services for which DNS has no right answer to the pods of the replica's cluster.
//
// Most clusters lack the namespaces of some services, and never call those. So a service is reported only after a query.
package withheld

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codeNoClustersetIP = problem.Services.Declare("no-clusterset-ip", problem.Error, "Pods cannot resolve a service",
	problem.See("dns.md#clients-inside-a-kubernetes-cluster"))

// reportFor is how long a service is reported after its last query.
const reportFor = time.Minute

// Log remembers the recent queries that got no address. It is safe for concurrent use.
type Log struct {
	HasIP        func(catalog.ServiceName) bool
	HasNamespace func(string) bool

	asked feature.Recent[catalog.ServiceName]
}

// Note records a query for a service of the catalog.
func (l *Log) Note(name catalog.ServiceName) { l.asked.Note(name, time.Now(), reportFor) }

// Snapshot returns the services that were queried recently, and still have no clusterset IP.
func (l *Log) Snapshot() feature.Snapshot {
	var s Snapshot
	for _, name := range slices.DeleteFunc(l.asked.Current(time.Now()), l.HasIP) {
		s = append(s, Service{Name: name, HasNamespace: l.HasNamespace(name.Namespace)})
	}
	return s
}

// Snapshot lists the services for which pods got no address.
type Snapshot []Service

// Service is one of them, and whether the cluster has its namespace.
type Service struct {
	Name         catalog.ServiceName
	HasNamespace bool
}

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	for _, service := range s {
		name := service.Name
		cause := "the cluster has no namespace " + name.Namespace + ", so the service is not imported"
		action := "create the namespace: kubectl create namespace " + name.Namespace
		if service.HasNamespace {
			cause = "its import is missing or not ready"
			action = "look for other problems of the cluster's imports, and read the conditions: " +
				"kubectl -n " + name.Namespace + " describe serviceimport " + name.Name
		}
		out = append(out, feature.Problem{
			Code:     codeNoClustersetIP,
			Subject:  name.String() + " in cluster " + facts.Cluster,
			Affects:  feature.Scope{Services: []catalog.ServiceName{name}, Clusters: []string{facts.Cluster}},
			Expected: "a service that pods ask for has a clusterset IP",
			Found:    cause + "; pods get no address, because they cannot call its endpoints at the service's ports",
			Action:   action,
		})
	}
	return out
}
