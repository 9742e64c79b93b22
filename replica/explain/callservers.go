package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/brief"
)

// addServers says whether the call uses mTLS, and what each server decides. offersMTLS is true if the caller
// uses mTLS wherever it can.
func (c *podCall) addServers(e *explanation, offersMTLS bool) {
	strict := e.in.Conditions.MTLS[e.service.Name.String()].Covers(e.port)
	reached, secured := 0, 0
	var byDefault defaults.Decision
	for _, r := range e.pools(e.in.Service) {
		for endpoint := range r.Endpoints() {
			if endpoint.IsClosed() {
				continue
			}
			reached++
			if !byDefault.Strict && endpoint.Sidecar {
				byDefault = serverport.DefaultMTLS(e.in.Conditions, e.service.Name, e.port.Number, r.Set.Cluster)
			}
			mtls := offersMTLS && (strict || endpoint.Sidecar)
			if mtls {
				secured++
			}
			if !c.servers.mayEnforce(endpoint) {
				e.addDecision(r.String(), noSidecar())
				continue
			}
			request := c.accessRequest(mtls, e.pathAt(r.backend))
			for _, port := range c.servers.portsAt(endpoint, c.from.Namespace) {
				if endpoint.Sidecar {
					e.addDecision(r.String(), c.servers.ifConnected(accessOf(port.Decide(request)), c.servers.podsAt(endpoint)...))
				} else {
					e.addDecision(r.String(), e.decide(port, r, request))
				}
			}
		}
	}
	c.out.Access = e.out.Access
	e.out.Access = nil
	switch {
	case reached == 0:
		c.out.MtlsReason = "the call reaches no endpoint"
	case secured == 0:
		c.out.MtlsReason = "no endpoint has a sidecar"
		if !offersMTLS {
			c.out.MtlsReason = "kube-proxy may choose an endpoint without a sidecar"
		}
	case strict:
		c.out.Mtls = routespb.MTLSYes
		c.out.MtlsReason = "the port is strict"
		if by := e.in.Conditions.MTLS[e.service.Name.String()].Default; by != (traffic.Origin{}) {
			c.out.MtlsReason += ", because of " + by.String()
		}
	case secured == reached && byDefault.Strict:
		c.out.Mtls = routespb.MTLSYes
		c.out.MtlsReason = "the port is strict, because of " + byDefault.By.String()
	case secured == reached:
		c.out.Mtls = routespb.MTLSYes
		c.out.MtlsReason = "every endpoint has a sidecar; the port is permissive, and also accepts plaintext"
		if byDefault.By != (traffic.Origin{}) {
			c.out.MtlsReason += ", because " + byDefault.By.String() + " exempts it"
		}
	default:
		c.out.Mtls, c.out.MtlsReason = routespb.MTLSPartly, fmt.Sprintf("%d of %d endpoints have a sidecar", secured, reached)
	}
}

// accessRequest returns the call as a server sees it.
func (c *podCall) accessRequest(mtls bool, path string) access.Request {
	r := access.Request{Method: c.request.Method, Path: path}
	if mtls {
		r.Caller = c.out.Identity
	}
	return r
}

func noSidecar() *routespb.Access {
	return &routespb.Access{Decision: routespb.NotEnforced, Reason: "the server has no sidecar, and accepts every call"}
}

// ifConnected corrects the decision of the sidecars of some pods, and returns it. A sidecar that is connected to no replica
// decides by the policies that it received last, which no replica knows.
func (s *servers) ifConnected(d *routespb.Access, pods ...sidecar.PodName) *routespb.Access {
	var names []string
	for _, pod := range pods {
		if s.directory != nil && s.directory.Pod(pod.Namespace, pod.Name) != nil && s.sidecars().Lacks(pod.Namespace, pod.Name) {
			names = append(names, pod.Namespace+"/"+pod.Name)
		}
	}
	if len(names) == 0 || d.Decision != routespb.Allowed && d.Decision != routespb.Denied {
		return d
	}
	slices.Sort(names)
	d.Reason = "the current policies say " + d.Decision + " (" + d.Reason + "), but the sidecar of pod " +
		strings.Join(brief.Most(slices.Compact(names), maxSuggested), ", ") +
		" is connected to no replica, and applies those that it received last; run federator check"
	d.Decision = routespb.Unknown
	return d
}

// podsAt returns the pods of those endpoints that have a sidecar in this replica's cluster.
func (s *servers) podsAt(endpoints ...serverport.Endpoint) (pods []sidecar.PodName) {
	for _, e := range endpoints {
		if e.Sidecar && e.Set.Cluster == s.cluster && s.directory != nil {
			pods = append(pods, s.directory.Destination(e.At, "").Pod)
		}
	}
	return pods
}
