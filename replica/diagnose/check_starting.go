package diagnose

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/telemetry/endpointhistory"
	"github.com/federator/federator/telemetry/lookups"
)

// A new service has no healthy endpoint until its programs have started. That is no outage, as long as no client calls it.

func (v *View) endpointHistory() *endpointhistory.History {
	for _, snapshot := range v.Features {
		if history, ok := snapshot.(*endpointhistory.History); ok {
			return history
		}
	}
	return nil
}

func (v *View) isCalled(name catalog.ServiceName) bool {
	t := v.Traffic[health.Destination{Name: name}]
	return t.Requests+t.Connections > 0 || slices.ContainsFunc(v.Features, func(s feature.Snapshot) bool {
		counted, ok := s.(*lookups.Snapshot)
		return ok && counted.IsLookedUp(name)
	})
}

// startingServices returns the services that are new, have never served, and have no callers.
func (v *View) startingServices() map[catalog.ServiceName]bool {
	starting := map[catalog.ServiceName]bool{}
	if history := v.endpointHistory(); history != nil {
		for _, name := range slices.DeleteFunc(history.Starting(v.Now), v.isCalled) {
			starting[name] = true
		}
	}
	return starting
}

// downgradeStarting lowers the errors about starting services to the severity info.
func (v *View) downgradeStarting(problems []*pb.Problem) {
	history := v.endpointHistory()
	starting := v.startingServices()
	for _, p := range problems {
		if history == nil || p.GetSeverity() != severe || len(p.GetServices()) != 1 {
			continue
		}
		name, _ := catalog.ParseServiceName(p.GetServices()[0])
		isStarting := p.GetCode() == codeNoHealthyEndpoint.Code && starting[name]
		if p.GetCode() == "check-never-passed" { // the machine has not registered the service, so it may be missing from starting
			isStarting = !history.HasServed(name) && !v.isCalled(name) && v.Now.Sub(p.GetSince().AsTime()) < endpointhistory.StartWithin
		}
		if isStarting {
			p.Severity = info
			p.Expected += "; the service is new and has no known callers, so it may take 5 minutes"
		}
	}
}
