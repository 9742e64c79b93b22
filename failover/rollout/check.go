package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

// World is what one region knows about the services of a rollout and about the federation.
type World struct {
	Now        time.Time
	Conditions *catalog.Conditions
	// Service is what clients see, and Next the new version's endpoints. Either may be nil.
	Service, Next *catalog.Service
	// Routes are the statuses of the service's routes and policies.
	Routes []traffic.Status
	Drills []catalog.DrillView
	Gates  map[string]catalog.Gate
}

// Check returns the reasons for which a rollout must not start.
func (w World) Check(r *canary.Rollout) (problems []string) {
	add := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if w.Service == nil {
		add("no cluster exports service %s", r.Service)
	}
	if w.Next == nil {
		add("no cluster that may export %s exports %s; export the new version first, and check \"federator get exportrules\"", r.Service, r.To())
	}
	for _, s := range w.Routes {
		if s.Origin.Kind.Is(traffic.CategoryRoute) && s.Acceptance.Reason == traffic.Accepted {
			add("%s governs service %s; delete the route, or change its weights instead of using a rollout", s.Origin, r.Service)
		}
	}
	for _, name := range r.Spec.Gates {
		if _, exists := w.Gates[name]; !exists {
			add("gate %s does not exist; write a DrillGate of that name, and run \"federator apply -f FILE\"", name)
		}
	}
	if w.Service == nil || w.Next == nil {
		return problems
	}
	if w.Service.Headless != w.Next.Headless {
		add("only one of %s and %s is headless; both versions must be of the same type", r.Service, r.To())
	}
	own := w.Conditions.MTLS[r.Service.String()]
	other := w.Conditions.MTLS[r.To().String()]
	limitsCallers := func(name traffic.Name, m *catalog.MTLS) bool {
		return m != nil && (len(m.Callers) > 0 || len(w.Conditions.Access.For(name)) > 0)
	}
	if other != nil && limitsCallers(r.Service, own) && !limitsCallers(r.To(), other) {
		add("%s limits its callers, but the servers of %s would accept every workload; give both the same callers and access policies", r.Service, r.To())
	}
	for _, p := range w.Service.Ports {
		same := func(q catalog.Port) bool { return p.Name == q.Name && p.Number == q.Number && p.Protocol == q.Protocol }
		switch {
		case !slices.ContainsFunc(w.Next.Ports, same):
			add("%s has no port %d/%s%s; the new version must have every port of %s", r.To(), p.Number, p.Protocol, prefixed(" named ", p.Name), r.Service)
		case own.Covers(p) != other.Covers(p):
			add("only one of %s and %s requires mTLS on port %d; give both the same requirement with \"federator mtls require SERVICE\"", r.Service, r.To(), p.Number)
		}
	}
	return problems
}

// Health counts the new version's endpoints that serve a region's clients: those in the
// region, or all of them if it has none. Draining endpoints do not count.
func (w World) Health(region string) (healthy, endpoints int) {
	if w.Next == nil {
		return 0, 0
	}
	isLocal := func(b catalog.Backend) bool { return b.Region == region && len(b.Health) > 0 }
	onlyLocal := slices.ContainsFunc(w.Next.Backends, isLocal)
	for _, b := range w.Next.Backends {
		if onlyLocal && !isLocal(b) || w.Conditions.Reach[b.Region] == catalog.Out {
			continue
		}
		for _, h := range b.Health {
			if h != catalog.Draining {
				endpoints++
			}
			if h == catalog.Healthy {
				healthy++
			}
		}
	}
	return healthy, endpoints
}

// HasAvailable reports whether a version, which may be nil, has a healthy or degraded endpoint in a region that is not out.
func HasAvailable(version *catalog.Service, conditions *catalog.Conditions) bool {
	return version != nil && slices.ContainsFunc(version.Backends, func(b catalog.Backend) bool {
		return conditions.Reach[b.Region] != catalog.Out && (slices.Contains(b.Health, catalog.Healthy) || slices.Contains(b.Health, catalog.Degraded))
	})
}

// Disruption names the failure, evacuation or drill that pauses a rollout, or returns "". The
// failure or evacuation of a region that was left out does not.
func (w World) Disruption(r *canary.Rollout, without []string) string {
	for _, d := range w.Drills {
		concerns := func(n traffic.Name) bool { return d.Scope.Concerns(catalog.ServiceName(n)) }
		if d.State == catalog.DrillRunning && (concerns(r.Service) || concerns(r.From) || concerns(r.To())) {
			return "drill " + d.ID + " is running"
		}
	}
	for _, region := range r.Members {
		reach, known := w.Conditions.Reach[region]
		if region != w.Conditions.Region && !slices.Contains(without, region) && (!known || reach != catalog.Reachable || w.Conditions.Isolated) {
			return fmt.Sprintf("region %s is unreachable; to go on without it, run \"federator rollout promote %s --without %s\"", region, r.ID, region)
		}
	}
	if w.Service != nil {
		for _, e := range w.Service.Evacuations {
			if !slices.Contains(without, e.Scope.Region) {
				return "region " + e.Scope.String() + " is evacuated"
			}
		}
	}
	return w.missingPath(without)
}

// missingPath names a path that this region's clients need in order to try the new version, and that is
// not up. It returns "" if there is none.
func (w World) missingPath(without []string) string {
	t := w.Conditions.Topology
	if w.Next == nil || !t.Separate() {
		return ""
	}
	missing := ""
	for _, b := range w.Next.Backends {
		switch path, remote := t.Paths[b.Region]; {
		case len(b.Health) == 0 || slices.Contains(without, b.Region):
		case !remote || path.State == catalog.PathUp:
			return ""
		default:
			missing = fmt.Sprintf("region %s has no path to the new version in %s (%s); to find the cause, run \"federator check\"", t.Region, b.Region, path.State)
		}
	}
	return missing
}

// ClosedGate describes a gate of the rollout that is not open, or returns "".
func (w World) ClosedGate(r *canary.Rollout) string {
	for _, name := range r.Spec.Gates {
		if !w.Now.Before(w.Gates[name].OpenUntil) {
			return fmt.Sprintf("gate %s is closed; one of its operators can run \"federator drill gate open %s --for 1h\"", name, name)
		}
	}
	return ""
}
