package ingress

import "github.com/federator/federator/internal/ingress/edgepolicy"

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
