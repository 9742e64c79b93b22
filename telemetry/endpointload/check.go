package endpointload

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/telemetry/endpointload/outlier"
)

// investigator is the snapshot before any other replica was asked.
type investigator struct{ *Service }

// Examine implements [feature.Snapshot] with the counts of this replica's Envoys.
func (i investigator) Examine(facts *feature.Facts) []feature.Problem {
	return i.findings(i.ofReplica(firstServices(i.Counter.failing(time.Now()))), nil).Examine(facts)
}

// Investigate implements [health.Investigator]. It asks the regions whose clients report failures, and nobody while none does.
func (i investigator) Investigate(ctx context.Context, traffic map[health.Destination]health.Traffic) feature.Snapshot {
	var reported []catalog.ServiceName
	regions := map[string]bool{}
	for to, t := range traffic {
		if to.External || to.Gateway || t.Recent == nil {
			continue
		}
		for _, o := range t.Recent.Outcomes {
			if o.Cause.IsError() && !o.TCP && !o.Proxyless && o.Region != "" {
				reported = append(reported, to.Name)
				regions[o.ClientRegion] = true
			}
		}
	}
	// The errors that only this replica knows of have been made up for by retries, so they come last.
	masked := slices.DeleteFunc(i.Counter.failing(time.Now()), func(name catalog.ServiceName) bool { return slices.Contains(reported, name) })
	names := slices.Concat(firstServices(reported), firstServices(masked))
	if len(names) == 0 {
		return outlier.Findings(nil)
	}
	asked := slices.DeleteFunc(slices.Clone(i.Members.Regions()), func(region string) bool { return !regions[region] })
	return i.findings(i.ofRegions(ctx, names[:min(len(names), maxServices)], asked), traffic)
}

func firstServices(names []catalog.ServiceName) []catalog.ServiceName {
	slices.SortFunc(names, catalog.ServiceName.Compare)
	names = slices.Compact(names)
	return names[:min(len(names), maxServices)]
}

func (i investigator) findings(s *sum, traffic map[health.Destination]health.Traffic) outlier.Findings {
	found := outlier.Findings{}
	for _, r := range s.sorted() {
		c, known := found[r.Service]
		if !known {
			c.Recent = traffic[health.Destination{Name: r.Service}].Recent
			if service := cmp.Or(i.Counter.view.Service(r.Service), i.Counter.view.Local.Service(r.Service, "")); service != nil {
				c.Expected = health.ExpectationOf(service.Input.Service.Traffic)
			}
		}
		c.Rows = append(c.Rows, r)
		found[r.Service] = c
	}
	return found
}
