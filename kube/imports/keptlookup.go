package imports

import (
	"slices"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// LookUpKeptNames looks up each kept name that a drill concerns once, in the EndpointSlices that the API server has. The callers of
// such a name ask no replica, so only those slices show whether the drill has moved them.
func (w *Writer) LookUpKeptNames(scope catalog.Scope) catalog.SampleBucket {
	sum := catalog.SampleBucket{Named: map[string]uint64{}}
	for _, s := range w.cfg.Catalog.Services() {
		in := Input{Name: s.Name, Service: s, Cluster: w.cfg.Cluster, Region: w.cfg.Region}
		if !scope.Concerns(s.Name) || in.publishedForm() == "" {
			continue
		}
		if in.Facts = w.objects.facts(s.Name, time.Now()); !in.Facts.Unread {
			in.separateSlices()
			w.readKeptName(&in)
			in.lookUpKeptName(scope, &sum)
		}
	}
	return sum
}

// lookUpKeptName adds one lookup to sum, unless the slices do not show whether the name leads into the scope. The own pods of a
// name that only overflows never count as in the scope, because a drill reports them as traffic that it cannot move.
func (in *Input) lookUpKeptName(scope catalog.Scope, sum *catalog.SampleBucket) {
	regions := map[string]bool{}
	var inScope, unknown bool
	for _, s := range in.kept.ownSlices {
		for _, e := range s.Endpoints {
			if e.Conditions.Ready == nil || *e.Conditions.Ready {
				regions[in.Region] = true
				inScope = inScope || in.kept.Form == catalog.KeptFull && scope.Contains(in.Region, in.Cluster, value(e.Zone))
			}
		}
	}
	backends := locality.AllBackends(in.Service)
	for _, s := range in.kept.slices {
		if !listsReady(s) {
			continue
		}
		at := slices.IndexFunc(backends, func(b catalog.Backend) bool {
			return labelValue(b.Set.Cluster) == s.Labels[mcsv1beta1.LabelSourceCluster]
		})
		if at < 0 {
			unknown = true
			continue
		}
		b := &backends[at]
		regions[b.Region] = true
		if b.Region != scope.Region || scope.Cluster != "" && scope.Cluster != b.Set.Cluster {
			continue
		}
		inZone := func(e discoveryv1.Endpoint) bool { return value(e.Conditions.Ready) && value(e.Zone) == scope.Zone }
		inScope = inScope || scope.Zone == "" || slices.ContainsFunc(s.Endpoints, inZone)
		unknown = unknown || s.Labels[LabelSourceNetwork] != "" // the entries of a gateway have no zone
	}
	serves := func(b catalog.Backend) bool { return slices.Contains(b.Health, catalog.Healthy) }
	switch {
	case inScope:
		sum.Scope++
	case unknown, len(regions) == 0 && !slices.ContainsFunc(backends, serves):
		return
	case len(regions) == 0:
		sum.Failed++
	}
	sum.Lookups++
	for region := range regions {
		sum.Named[region]++
	}
}
