package ingress

import (
	"strings"

	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// Covers reports whether every host of one name is also a host of the other. A name may start with "*.", and is
// empty for all hosts.
func Covers(wide, narrow string) bool {
	return wide == narrow || wide == "" || wide[0] == '*' && strings.HasSuffix(narrow, wide[1:])
}

// narrowest returns the value whose name covers a host best, or nil.
func narrowest[T any](values []*T, host string, nameOf func(*T) string) (best *T) {
	for _, v := range values {
		if Covers(nameOf(v), host) && (best == nil || Covers(nameOf(best), nameOf(v))) {
			best = v
		}
	}
	return best
}

// Port returns the port with a number, or nil.
func (g *Gateway) Port(number uint16) *Port {
	return lists.First(g.Ports, func(p *Port) bool { return p.Number == number })
}

// Listener returns the listener that gets the traffic for a host, or nil.
func (p *Port) Listener(host string) *Listener {
	return narrowest(p.Listeners, host, func(l *Listener) string { return l.Hostname })
}

// Rules returns the rules that a request to a host is compared with.
func (l *Listener) Rules(host string) []*Rule {
	if h := narrowest(l.Hosts, host, func(h *Host) string { return h.Name }); h != nil {
		return h.Rules
	}
	return nil
}

// Stream returns the stream that gets the connections to a host, or nil.
func (l *Listener) Stream(host string) *Stream {
	return narrowest(l.Streams, host, func(s *Stream) string { return s.Hostname })
}

// EdgePolicies yields the edge policies in effect on each rule that has some. It may yield a value more than once.
func (g *Gateway) EdgePolicies(yield func(*edgepolicy.Effective) bool) {
	for _, port := range g.Ports {
		for _, listener := range port.Listeners {
			for _, host := range listener.Hosts {
				for _, rule := range host.Rules {
					if rule.Edge != nil && !yield(rule.Edge) {
						return
					}
				}
			}
		}
	}
}
