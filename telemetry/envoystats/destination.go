package envoystats

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/xds/ir"
)

// destination is where traffic went. It has no region and no cluster if Envoy has chosen no endpoint.
type destination struct {
	kind             signals.Kind
	service, version catalog.ServiceName
	region, cluster  string
}

func (d destination) grace() time.Duration {
	if d.region == "" && d.cluster == "" {
		return serviceGrace
	}
	return grace
}

func (d destination) exists(v *ir.View) bool {
	if d.kind == signals.External {
		declared := v.External.Services(d.service.Namespace)
		return slices.ContainsFunc(declared, func(s *external.Service) bool { return s.Name == d.service.Name })
	}
	s := v.Service(d.service)
	if d.kind == signals.Local {
		s = v.Local.Service(d.service, "")
	}
	if s == nil {
		return false
	}
	if d.region == "" && d.cluster == "" {
		return d.version == d.service
	}
	versions := append(slices.Collect(maps.Values(s.Input.Service.Versions)), s.Input.Service)
	if d.kind == signals.Local { // the route of a consumer's namespace can lead to any service
		for _, other := range []*ir.Service{v.Local.Service(d.version, ""), v.Service(d.version)} {
			if other != nil {
				versions = append(versions, other.Input.Service)
			}
		}
	}
	return slices.ContainsFunc(versions, d.isServedBy)
}

func (d destination) isServedBy(version *catalog.Service) bool {
	if version == nil || version.Name != d.version {
		return false
	}
	for _, b := range version.Backends {
		if b.Region == d.region && b.Set.Cluster == d.cluster {
			return true
		}
	}
	return false
}

const (
	recheckAfter = time.Second
	// grace is how long a destination is accepted after it was last found, because the last requests to a
	// version that was rolled back are reported after its removal.
	grace = 4 * ir.SignalsInterval
	// serviceGrace is the same for the traffic that reaches no endpoint. Programs keep the address of a service that has vanished.
	serviceGrace = 10 * time.Minute
)

// destinations keeps clients from inventing services, versions and localities. It remembers when each reported
// destination was last found in the catalog, which therefore bounds its size.
type destinations struct {
	view *ir.View

	mu    sync.Mutex
	found map[destination]foundDestination
	swept time.Time

	denied recentDenials
	asked  askedTexts
}

type foundDestination struct {
	destination
	at time.Time
}

// accept reports whether a destination exists, or just did. It returns a copy whose strings are not parts of a message.
func (known *destinations) accept(d destination, now time.Time) (destination, bool) {
	known.mu.Lock()
	defer known.mu.Unlock()
	if now.Sub(known.swept) > grace {
		maps.DeleteFunc(known.found, func(_ destination, f foundDestination) bool { return now.Sub(f.at) > f.grace() })
		known.swept = now
	}
	f, seen := known.found[d]
	if now.Sub(f.at) > recheckAfter && d.exists(known.view) {
		if !seen {
			f.destination = d.clone()
		}
		f.at = now
		known.found[f.destination] = f
		if f.kind != signals.External {
			service := destination{kind: f.kind, service: f.service, version: f.service}
			known.found[service] = foundDestination{service, now}
		}
	}
	return f.destination, now.Sub(f.at) <= d.grace()
}

func (d destination) clone() destination {
	for _, s := range []*string{&d.service.Namespace, &d.service.Name, &d.version.Namespace, &d.version.Name, &d.region, &d.cluster} {
		*s = strings.Clone(*s)
	}
	return d
}

// hasEgressGateway reports whether the destination is an external service that names a gateway.
func (d destination) hasEgressGateway(v *ir.View) bool {
	isIt := func(s *external.Service) bool { return s.Name == d.service.Name && s.Via != "" }
	return d.kind == signals.External && slices.ContainsFunc(v.External.Peek(d.service.Namespace), isIt)
}
