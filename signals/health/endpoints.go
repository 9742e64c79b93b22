package health

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
)

// endpoints counts those of a service, a cluster or a region. Those that drain or are in maintenance stop on purpose,
// and are not among them. Nor are standbys.
type endpoints struct {
	total int
	// serving are healthy or degraded, failing are unhealthy or degraded, and unchecked have no result yet.
	serving, failing, unchecked int
	// stale have a health that their region or source cannot confirm.
	stale int
}

// hasStandbys reports whether the endpoints of a backend that fail their check do so on purpose, because another server of the
// service is the one that takes writes.
func hasStandbys(s *catalog.Service, b *catalog.Backend, cond *catalog.Conditions) bool {
	p := s.Primary
	return p != nil && p.Serving != "" && (b.Region != p.Serving || slices.Contains(s.Writers(cond), p.Serving))
}

// endpointsOf counts the endpoints of a region that is out as failing, whatever it last reported.
func endpointsOf(s *catalog.Service, b *catalog.Backend, cond *catalog.Conditions) endpoints {
	e := endpoints{total: len(b.Health)}
	if cond.Reach[b.Region] == catalog.Out {
		e.failing = e.total
		return e
	}
	failsOnPurpose := hasStandbys(s, b, cond)
	for _, h := range b.Health {
		switch h {
		case catalog.Healthy:
			e.serving++
		case catalog.Degraded:
			e.serving++
			e.failing++
		case catalog.Unhealthy:
			if failsOnPurpose {
				e.total--
			} else {
				e.failing++
			}
		case catalog.Unknown:
			e.unchecked++
		case catalog.Draining:
			e.total--
		}
	}
	if b.Stale || cond.Reach[b.Region] != catalog.Reachable {
		e.stale = e.total
	}
	return e
}

func (e endpoints) plus(o endpoints) endpoints {
	return endpoints{e.total + o.total, e.serving + o.serving, e.failing + o.failing, e.unchecked + o.unchecked, e.stale + o.stale}
}

func (e endpoints) isDown() bool { return e.serving == 0 && e.unchecked < e.total }

// judge returns the worst thing about the endpoints.
func (e endpoints) judge() Reason {
	because := func(level Level, n int, what string) Reason {
		return Reason{Level: level, Text: fmt.Sprintf("%s: %d of %d", what, n, e.total)}
	}
	switch {
	case e.isDown():
		return Reason{Level: Unhealthy, Text: "no endpoint is healthy"}
	case e.failing > 0:
		return because(Degraded, e.failing, "endpoints that are not healthy")
	case e.stale > 0:
		return because(Unknown, e.stale, "endpoints whose health cannot be confirmed")
	case e.unchecked > 0:
		return because(Unknown, e.unchecked, "endpoints without a health check result yet")
	}
	return Reason{}
}
