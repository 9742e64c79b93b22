package loadreport

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals"
)

var codeCallerFault = problem.Traffic.Declare("caller-fault", problem.Warning, "Calls fail on the caller's side",
	problem.See("signals.md#faults-of-the-caller"), problem.Has(problem.HurtsAsWarning))

// minFaults is how many recent calls of a caller to a service must have failed.
const minFaults = 3

// Fault counts the calls of the last [problemWindow] that have failed on the side of one caller, in one way.
type Fault struct {
	// Caller is NAMESPACE/ACCOUNT. It is empty for the clients of other regions.
	Caller, ClientRegion string
	Service              catalog.ServiceName
	Cause                signals.Cause
	// Asked is what the caller has asked for. It may be empty.
	Asked string
	Count uint64
}

// CallerFaults returns those of all regions. Connections on which nobody spoke are among them only if the caller has got no byte
// from the service, because a pool may open connections that it never uses.
func (s *Store) CallerFaults() (faults []Fault) {
	suspects := map[catalog.ServiceName]bool{}
	for to, rates := range s.Totals() {
		if to.Kind == signals.CallerFault || rates.counts.mute > 0 {
			suspects[to.Service] = true
		}
	}
	for _, service := range slices.SortedFunc(maps.Keys(suspects), catalog.ServiceName.Compare) {
		selected := selection{service: service, accept: func(k Key) bool { return k.Service == service }}
		groups := groupRates(s, selected, problemWindow, func(k Key) Key {
			return Key{Caller: k.Caller, ClientRegion: k.ClientRegion, Cause: k.Cause, Rule: k.Rule}
		})
		answered := map[Key]bool{}
		for k, rates := range groups {
			answered[voterOf(k)] = answered[voterOf(k)] || rates.received > 0 || rates.sent > 0 || rates.Requests > 0
		}
		for _, k := range slices.SortedFunc(maps.Keys(groups), Key.Compare) {
			if k.Cause.IsCallerFault() || k.Cause == signals.NobodySpoke && !answered[voterOf(k)] {
				faults = append(faults, Fault{shortCaller(k.Caller), k.ClientRegion, service, k.Cause, k.Rule, groups[k].Counted})
			}
		}
	}
	return faults
}

// Faults are those of all callers.
type Faults []Fault

// Examine implements [feature.Snapshot]. It has one problem for each caller and service, about the most frequent fault.
func (faults Faults) Examine(facts *feature.Facts) (out []feature.Problem) {
	if len(faults) == 0 {
		return out
	}
	services := map[string]*catalog.Service{}
	for _, service := range facts.Services {
		services[service.Name.String()] = service
	}
	bySubject := map[string][]Fault{}
	for _, f := range faults {
		if !f.isOver(services, facts.Now) {
			bySubject[f.subject()] = append(bySubject[f.subject()], f)
		}
	}
	for _, subject := range slices.Sorted(maps.Keys(bySubject)) {
		var total uint64
		for _, f := range bySubject[subject] {
			total += f.Count
		}
		if total >= minFaults {
			leading := slices.MaxFunc(bySubject[subject], func(a, b Fault) int { return cmp.Compare(a.Count, b.Count) })
			out = append(out, leading.problem(total-leading.Count, services))
		}
	}
	return out
}

// askedService reads an unknown name, and returns NAMESPACE/NAME. isWellFormed is false if it is the host name of no service.
func (f Fault) askedService() (name string, isWellFormed bool) {
	host, _, _ := strings.Cut(f.Asked, ":")
	labels := append(strings.Split(host, "."), "")
	return labels[1] + "/" + labels[0], len(labels) == 3 || len(labels) > 3 && labels[2] == "svc"
}

// isOver reports whether a name was only asked for before its service appeared.
func (f Fault) isOver(services map[string]*catalog.Service, now time.Time) bool {
	name, isWellFormed := f.askedService()
	if f.Cause != signals.UnknownName || !isWellFormed || services[name] == nil {
		return false
	}
	// An explicit Envoy may also have been told to leave the service out.
	isNew := func(b catalog.Backend) bool { return now.Sub(b.Set.CreatedAt) < TotalsWindow }
	return strings.Contains(f.Asked, ".svc.") || slices.ContainsFunc(services[name].Backends, isNew)
}

func (f Fault) subject() string {
	return fmt.Sprintf("calls from %s to %s", cmp.Or(f.Caller, "region "+f.ClientRegion), f.Service)
}

func (f Fault) problem(others uint64, services map[string]*catalog.Service) feature.Problem {
	p := feature.Problem{
		Code:     codeCallerFault,
		Subject:  f.subject(),
		Expected: "a caller uses a name, a port and a protocol that exist, through a working Envoy",
		Found:    brief.Count(int(f.Count), "recent call") + " failed: " + f.Cause.Meaning(),
		Action:   f.nextStep(services),
		Affects:  feature.OfRegion(f.ClientRegion),
	}
	if f.Caller != "" {
		p.Affects = feature.Scope{Objects: []string{"workload/" + f.Caller}}
	}
	if f.Asked != "" {
		p.Found += " (" + f.Asked + ")"
	}
	if others > 0 {
		p.Found += fmt.Sprintf("; see the other %d: federator top %s --by caller,cause,rule", others, f.Service)
	}
	return p
}

func (f Fault) nextStep(services map[string]*catalog.Service) string {
	ports := "; see the ports of the service"
	if s := services[f.Service.String()]; s != nil {
		var names []string
		for _, p := range s.Ports {
			names = append(names, strings.TrimPrefix(cmp.Or(p.AppProtocol, p.Name)+"="+strconv.Itoa(int(p.Number)), "="))
		}
		ports = "; the service has the ports " + brief.List(names, 2*feature.MaxListed)
	}
	switch f.Cause {
	case signals.UnknownName:
		name, isWellFormed := f.askedService()
		if isWellFormed && services[name] != nil {
			return "the service exists; add it to --service in the bootstrap of the caller's Envoy, or correct the port"
		}
		meant := apierror.Suggestion("service", name, slices.Collect(maps.Keys(services)))
		return "correct the name in the caller's configuration, which must be NAME.NAMESPACE.svc and the zone, or export the service; " + meant
	case signals.UnknownPort:
		return "correct the port in the caller's configuration, or add it to the service" + ports
	case signals.InvalidRequest:
		return "the usual reasons are https:// for http://, another protocol, and headers that are too large" + ports +
			"; see Envoy's reason: federator tap " + f.Service.String() + " --failed"
	case signals.WrongProtocol:
		return "make the caller use the port of its own protocol" + ports
	case signals.NobodySpoke:
		return "if the caller waits for a greeting, make it use the port of its own protocol" + ports +
			"; if this is that port, find out why the server does not greet"
	}
	return "give the caller's sidecar more CPU and memory, and check that nothing pauses its machine"
}
