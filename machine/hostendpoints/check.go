package hostendpoints

import (
	"context"
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/source/hostnames/lookup"
)

var codeHostNameUnresolved = problem.Services.Declare("host-name-unresolved", problem.Error|problem.Warning,
	"Endpoint's host name does not resolve", problem.See("objects.md#host-names"), problem.Has(problem.HurtsAsError))

// Feature runs the resolver of applied services. file is nil if the replica has no services file.
func Feature(applied *Applied, file *Source) feature.Feature {
	return feature.Feature{
		Run:      []func(context.Context) error{applied.Run},
		Snapshot: feature.Check(func(*feature.Facts) []feature.Problem { return examine(applied, file) }).Snapshot,
	}
}

func examine(applied *Applied, file *Source) (out []feature.Problem) {
	add := func(sets []*catalog.EndpointSet, names *lookup.Tracker) {
		for _, set := range sets {
			published := applied.catalog.Set(applied.self.Region, set.SetKey)
			for _, name := range hostnames.Names(set) {
				if status := names.Status(name); status.Known && len(status.Addresses) == 0 {
					out = append(out, Unresolved(set.SetKey, name, status, len(hostnames.Addresses(published, name))))
				}
			}
		}
	}
	add(applied.sets(), applied.names)
	if file != nil {
		add(file.sets(), file.names)
	}
	return out
}

// Unresolved is the problem of a name whose lookup fails. kept is the number of its published addresses.
func Unresolved(set catalog.SetKey, name string, status lookup.Status, kept int) feature.Problem {
	p := feature.Problem{
		Severity: feature.Warning,
		Code:     codeHostNameUnresolved,
		Subject:  fmt.Sprintf("host name %s of service %s in cluster %s", name, set.Service, set.Cluster),
		Affects:  feature.OfService(set.Service),
		Expected: "the name resolves to at least one address",
		Found:    fmt.Sprintf("%v; the addresses of its last answer stay in use", status.Err),
		Action:   "correct the name, or the DNS servers in /etc/resolv.conf of the cluster's replicas; test it there with: dig " + name,
		Since:    status.FailingSince,
	}
	if kept == 0 {
		p.Severity, p.Found = feature.Error, fmt.Sprintf("%v; it has no addresses, so no client is sent to it", status.Err)
	}
	return p
}
