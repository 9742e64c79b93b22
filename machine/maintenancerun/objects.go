package maintenancerun

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// maxSuggested is how many names a message lists.
const maxSuggested = 5

// Objects returns the handler of the kind Maintenance.
func Objects() objectapi.Feature {
	return objectapi.Feature{Handlers: map[string]objectapi.Handler{KindName: {Apply: applyMaintenance, Delete: deleteMaintenance}}}
}

// applyMaintenance judges the entries of a request together, because only together may they take out the last
// healthy endpoint.
func applyMaintenance(ctx context.Context, s *objectapi.Store, changes []*objectapi.Change, r *kindspb.ChangeRequest) error {
	s.AwaitCatalog(ctx)
	services := WithVersions(s.Catalog.Services())
	ends := map[string]time.Time{}
	for _, e := range s.Catalog.Maintenance() {
		ends[e.Name] = e.Until
	}
	var entries, active []*maintenance.Entry
	for _, c := range changes {
		e := &maintenance.Entry{Name: c.Name}
		if err := json.Unmarshal(c.Spec, &e.Spec); err != nil {
			return err
		}
		e.Endpoint = maintenance.Canonical(e.Endpoint)
		if r.GetEndsAfter() != nil {
			e.Until = s.Now().Add(r.GetEndsAfter().AsDuration()).Round(time.Second).UTC()
		}
		c.Warnings = nil
		entries = append(entries, e)
		if e.Expired(s.Now()) {
			c.Warnings = []string{"it has no effect, because it ended at " + e.Until.UTC().Format(time.RFC3339)}
		} else {
			active = append(active, e)
		}
		if until := ends[e.Name]; !until.IsZero() && e.Until.IsZero() {
			c.Warnings = append(c.Warnings, "it no longer ends by itself at "+until.UTC().Format(time.RFC3339))
		}
	}
	clusters := clustersSelectedBy(entries, services)
	for i, e := range entries {
		if err := completeCluster(changes[i], e, clusters[e]); err != nil {
			return changes[i].Labeled(err)
		}
	}
	emptied, moved := effectOfMaintenance(s, maintenance.NewIndex(active...), services)
	if len(emptied) > 0 && !r.GetForce() {
		return apierror.Unmet("LAST_ENDPOINT", "this takes out the last healthy endpoint of %s, whose requests would then fail; "+
			"add or return another endpoint first, or pass --force", brief.List(emptied, maxSuggested))
	}
	last := changes[len(changes)-1]
	if len(emptied) > 0 {
		last.Warnings = append(last.Warnings, "no healthy endpoint is left of "+brief.List(emptied, maxSuggested))
	}
	if len(moved) > 0 {
		last.Warnings = append(last.Warnings, "clients move to another region for "+brief.List(moved, maxSuggested))
	}
	for i, e := range entries {
		if _, err := s.Write(ctx, changes[i].Key(), e.Spec); err != nil {
			return changes[i].Labeled(err)
		}
	}
	return nil
}

// clustersSelectedBy returns the clusters in which each entry would select an endpoint, whichever it names itself.
func clustersSelectedBy(entries []*maintenance.Entry, services []*catalog.Service) map[*maintenance.Entry]map[string]bool {
	originals := map[*maintenance.Entry]*maintenance.Entry{}
	clusters := map[*maintenance.Entry]map[string]bool{}
	for _, e := range entries {
		anywhere := *e
		anywhere.Cluster = ""
		originals[&anywhere] = e
		clusters[e] = map[string]bool{}
	}
	index := maintenance.NewIndex(slices.Collect(maps.Keys(originals))...)[""]
	for _, s := range services {
		for _, b := range s.Backends {
			service := b.Set.Service.String()
			note := func(e *catalog.Endpoint) {
				for _, entry := range index.Select(service, e.Address, e.ID, e.Hostname) {
					clusters[originals[entry]][b.Set.Cluster] = true
				}
			}
			for i := range b.Set.Endpoints {
				note(&b.Set.Endpoints[i])
			}
			for _, w := range b.Withheld {
				note(w.Endpoint)
			}
		}
	}
	return clusters
}

// completeCluster fills in the cluster of an entry from those that have its endpoint.
func completeCluster(c *objectapi.Change, e *maintenance.Entry, having map[string]bool) error {
	what := "no service has the endpoint " + e.Endpoint
	list := "federator endpoints NAMESPACE/NAME"
	if e.Service != "" {
		what = fmt.Sprintf("service %s has no endpoint %s", e.Service, e.Endpoint)
		list = "federator endpoints " + e.Service
	}
	switch clusters := slices.Sorted(maps.Keys(having)); {
	case having[e.Cluster]:
	case e.Cluster != "":
		c.Warnings = append(c.Warnings, fmt.Sprintf("%s in cluster %s; it takes effect when one appears", what, e.Cluster))
	case len(clusters) == 0:
		return apierror.Invalid("%s; name its cluster if it is yet to appear, or look up its address or ID with: %s", what, list)
	case len(clusters) > 1:
		return apierror.Invalid("several clusters have an endpoint %s; name one of %s", e.Endpoint, brief.List(clusters, maxSuggested))
	default:
		e.Cluster = clusters[0]
	}
	return nil
}

// effectOfMaintenance returns the services that further entries leave with nothing that serves, and those that they
// leave with one region less.
func effectOfMaintenance(s *objectapi.Store, index maintenance.Index, services []*catalog.Service) (emptied, moved []string) {
	cond := s.Catalog.Conditions()
	standing := func(service *catalog.Service, backends []catalog.Backend) locality.Standing {
		alone := &catalog.Service{Name: service.Name, Headless: service.Headless, Ports: service.Ports, Backends: backends}
		return locality.Safety(locality.Input{Service: alone, Conditions: cond, Client: catalog.Locality{Region: s.Self.Region}}).Standing
	}
	for _, service := range services {
		backends, selected := drained(service.Backends, index)
		if selected == 0 {
			continue
		}
		switch before, after := standing(service, service.Backends), standing(service, backends); {
		case before.Serving > 0 && after.Serving == 0, selected == endpointsIn(service.Backends):
			emptied = append(emptied, service.Name.String())
		case after.Regions < before.Regions:
			moved = append(moved, service.Name.String())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(emptied))), slices.Compact(slices.Sorted(slices.Values(moved)))
}

func endpointsIn(backends []catalog.Backend) (n int) {
	for _, b := range backends {
		n += len(b.Set.Endpoints)
	}
	return n
}

// drained returns backends in which the selected endpoints are draining, and how many those are.
func drained(backends []catalog.Backend, index maintenance.Index) (out []catalog.Backend, selected int) {
	for _, b := range backends {
		if entries := index[b.Set.Cluster]; entries != nil {
			service := b.Set.Service.String()
			b.Health = slices.Clone(b.Health)
			for i, e := range b.Set.Endpoints {
				if len(entries.Select(service, e.Address, e.ID, e.Hostname)) > 0 {
					b.Health[i] = catalog.Draining
					selected++
				}
			}
		}
		out = append(out, b)
	}
	return out, selected
}

// deleteMaintenance warns of the endpoints that stay out of service, or return while they are unhealthy.
func deleteMaintenance(ctx context.Context, s *objectapi.Store, changes []*objectapi.Change, _ *kindspb.ChangeRequest) error {
	s.AwaitCatalog(ctx)
	deleted := map[string]*objectapi.Change{}
	for _, c := range changes {
		c.Warnings = nil
		deleted[c.Name] = c
	}
	for _, service := range WithVersions(s.Catalog.Services()) {
		for _, b := range service.Backends {
			for _, w := range b.Withheld {
				warnOfReturn(b.Set.Service, w, deleted)
			}
		}
	}
	for _, c := range changes {
		c.Warnings = brief.Most(slices.Compact(slices.Sorted(slices.Values(c.Warnings))), maxSuggested)
		if _, err := s.Write(ctx, c.Key(), nil); err != nil {
			return c.Labeled(err)
		}
	}
	return nil
}

func warnOfReturn(service catalog.ServiceName, w catalog.Withheld, deleted map[string]*objectapi.Change) {
	var c *objectapi.Change
	var others []string
	for _, e := range w.Entries {
		if deleted[e.Name] != nil {
			c = deleted[e.Name]
		} else {
			others = append(others, "maintenance/"+e.Name)
		}
	}
	switch subject := fmt.Sprintf("%s of %s", w.Endpoint.Address, service); {
	case c == nil:
	case len(others) > 0:
		c.Warnings = append(c.Warnings, fmt.Sprintf("%s stays out of service, because of %s", subject, strings.Join(others, " and ")))
	case w.Health == catalog.Unhealthy:
		c.Warnings = append(c.Warnings, subject+" is unhealthy")
	}
}
