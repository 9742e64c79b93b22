package ratelimit

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
)

const (
	// policiesFor is how long the policies of a Gateway are used before one request reads them again.
	policiesFor = 100 * time.Millisecond
	// forgetGatewayAfter is how long they are kept without a request.
	forgetGatewayAfter = time.Minute
)

// policyIndex has the policies with rate limits of each Gateway that has asked. The directory blocks its readers while
// it compiles routes, which must not hold up the requests of clients.
type policyIndex struct {
	gateways Gateways
	wasReady atomic.Bool

	mu        sync.Mutex
	byGateway map[traffic.Name]*gatewayPolicies
}

type gatewayPolicies struct {
	version *ingress.Gateway
	byID    map[string]*edgepolicy.Resolved
	read    time.Time
}

func (x *policyIndex) ready() bool {
	if !x.wasReady.Load() && x.gateways.Ready() {
		x.wasReady.Store(true)
	}
	return x.wasReady.Load()
}

// find returns a policy whose rate limits apply to a rule of a Gateway, or nil.
func (x *policyIndex) find(now time.Time, gateway traffic.Name, id string) *edgepolicy.Resolved {
	if p := x.recent(now, gateway, id); p != nil {
		return p
	}
	g := x.gateways.Gateway(gateway)
	x.mu.Lock()
	defer x.mu.Unlock()
	if g == nil {
		delete(x.byGateway, gateway)
		return nil
	}
	if known := x.byGateway[gateway]; known == nil || known.version != g {
		x.byGateway[gateway] = &gatewayPolicies{g, limitingPolicies(g), now}
	}
	return x.byGateway[gateway].byID[id]
}

// recent returns nil if the caller must ask the directory. Other requests use the known policies meanwhile.
func (x *policyIndex) recent(now time.Time, gateway traffic.Name, id string) *edgepolicy.Resolved {
	x.mu.Lock()
	defer x.mu.Unlock()
	known := x.byGateway[gateway]
	if known == nil {
		return nil
	}
	if now.Sub(known.read) >= policiesFor {
		known.read = now
		return nil
	}
	return known.byID[id]
}

func limitingPolicies(g *ingress.Gateway) map[string]*edgepolicy.Resolved {
	distinct := map[*edgepolicy.Resolved]bool{}
	for e := range g.EdgePolicies {
		for _, b := range e.Limits {
			distinct[b.Policy] = true
		}
	}
	byID := map[string]*edgepolicy.Resolved{}
	for p := range distinct {
		byID[p.ID()] = p
	}
	return byID
}

func (x *policyIndex) prune(now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	maps.DeleteFunc(x.byGateway, func(_ traffic.Name, known *gatewayPolicies) bool { return now.Sub(known.read) > forgetGatewayAfter })
}
