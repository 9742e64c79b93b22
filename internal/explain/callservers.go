package operator

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/sidecar"
)

// receiver is an endpoint that a call can reach.
type receiver struct {
	backend traffic.Backend
	version *catalog.Service
	part    catalog.Backend
	// at is the endpoint's own address and port.
	at         netip.AddrPort
	hasSidecar bool
}

// endpointsReached returns the endpoints that may serve the request.
func (e *explanation) endpointsReached() (all []receiver) {
	for _, b := range e.receivers() {
		version := e.in.Service.Versions[b.Target()]
		if b.Service == traffic.Name(e.service.Name) {
			version = e.in.Service
		}
		if version == nil {
			continue
		}
		for _, part := range version.Backends {
			port, exposed := part.Set.Exposes(version.TCPPort(b.Port))
			if !exposed || b.Cluster != "" && b.Cluster != part.Set.Cluster {
				continue
			}
			for i, endpoint := range part.Set.Endpoints {
				if !part.Closed(i) {
					all = append(all, receiver{b, version, part, netip.AddrPortFrom(endpoint.Address, endpoint.PortNumber(port)), endpoint.Sidecar != ""})
				}
			}
		}
	}
	return all
}

// addServers says whether the call uses mTLS, and what each server decides. offersMTLS is true if the caller
// uses mTLS wherever it can.
func (c *podCall) addServers(ctx context.Context, e *explanation, offersMTLS bool) {
	xdsServers := sync.OnceValue(func() diagnose.ServerIdentities { return diagnose.KnownXDSServers(c.server.xdsClients(ctx)) })
	strict := e.in.Conditions.MTLS[e.service.Name.String()].Covers(e.port)
	receivers, secured := e.endpointsReached(), 0
	for _, r := range receivers {
		mtls := offersMTLS && (strict || r.hasSidecar)
		if mtls {
			secured++
		}
		request, d := c.accessRequest(mtls, e.pathAt(r.backend)), noSidecar()
		switch {
		case r.hasSidecar:
			pod, port, cond := c.sidecarOf(e, r)
			d = c.decideAtSidecar(pod, port, cond, r.part.Set.Cluster, request)
		case len(r.part.Set.Identities) > 0 && r.part.Region != c.server.Self.Region, xdsServers().Enforces(r.part.Set, r.at):
			d = &routespb.Access{Decision: routespb.Denied, Reason: plaintextRejected}
			if mtls || !strict {
				d = e.decide(r.version, nil, r.backend.Port, r.part.Set.Cluster, request)
			}
		}
		e.addDecision(r.backend.Service.String()+" in "+r.part.Set.Cluster, d)
	}
	c.out.Access, e.out.Access = e.out.Access, nil
	switch {
	case len(receivers) == 0:
		c.out.MtlsReason = "the call reaches no endpoint"
	case secured == 0:
		c.out.MtlsReason = "no endpoint has a sidecar"
		if !offersMTLS {
			c.out.MtlsReason = "kube-proxy may choose an endpoint without a sidecar"
		}
	case strict:
		c.out.Mtls, c.out.MtlsReason = routespb.MTLSYes, "the port is strict"
	case secured == len(receivers):
		c.out.Mtls, c.out.MtlsReason = routespb.MTLSYes, "every endpoint has a sidecar; the port is permissive, and also accepts plaintext"
	default:
		c.out.Mtls, c.out.MtlsReason = routespb.MTLSPartly, fmt.Sprintf("%d of %d endpoints have a sidecar", secured, len(receivers))
	}
}

// sidecarOf returns the pod of an endpoint, and the conditions that it follows. Of a pod in another cluster,
// only the services that lead to it in this call are known.
func (c *podCall) sidecarOf(e *explanation, r receiver) (*sidecar.Pod, sidecar.PodPort, *catalog.Conditions) {
	if r.part.Set.Cluster == c.server.Self.Cluster && c.directory != nil {
		name := c.directory.Destination(r.at, c.from.Namespace).Pod
		if pod := c.directory.Pod(name.Namespace, name.Name); pod != nil {
			return pod, pod.Port(r.at.Port()), c.directory.Conditions()
		}
	}
	port := sidecar.PodPort{Number: r.at.Port(), Uses: []sidecar.Use{{Service: r.version.Name, Port: r.version.TCPPort(r.backend.Port)}}}
	if r.version.Name != e.service.Name && tenancy.Governs(e.service.Name, r.version.Name) {
		port.Uses = append(port.Uses, sidecar.Use{Service: e.service.Name, Port: e.port})
	}
	return &sidecar.Pod{PodName: sidecar.PodName{Namespace: r.version.Name.Namespace}}, port, e.in.Conditions
}

// accessRequest returns the call as a server sees it.
func (c *podCall) accessRequest(mtls bool, path string) access.Request {
	r := access.Request{TrustDomain: c.server.TrustDomain, Method: c.request.Method, Path: path}
	if mtls {
		r.Caller = c.out.Identity
	}
	return r
}

const plaintextRejected = "the port is strict, and the call is in plaintext"

func noSidecar() *routespb.Access {
	return &routespb.Access{Decision: routespb.NotEnforced, Reason: "the server has no sidecar, and accepts every call"}
}

// decideAtSidecar applies the policies of all services that lead to a port of a pod.
func (c *podCall) decideAtSidecar(pod *sidecar.Pod, port sidecar.PodPort, cond *catalog.Conditions, cluster string, r access.Request) *routespb.Access {
	server, strict := pod.Server(port, cond, c.server.TrustDomain, cluster)
	if r.Caller == "" && strict {
		return &routespb.Access{Decision: routespb.Denied, Reason: plaintextRejected}
	}
	for _, use := range port.Uses {
		if policy := cond.MTLS[use.Service.String()]; policy.Covers(use.Port) && !diagnose.Allows(policy.Callers, r.Caller, r.TrustDomain) {
			origin := traffic.Origin{Kind: access.MTLSPolicy, Namespace: use.Service.Namespace, Name: use.Service.Name}
			return &routespb.Access{Decision: routespb.Denied, Reason: fmt.Sprintf("%s does not list the caller", origin), Source: sourceOf(origin)}
		}
	}
	var allowed []access.Decision
	var dryRun *access.Decision
	for _, scope := range server.Scopes {
		d := cond.Access.Decide(scope, r)
		if !d.Allowed {
			return &routespb.Access{Decision: routespb.Denied, Reason: d.Reason, Source: sourceOf(d.Origin)}
		}
		allowed, dryRun = append(allowed, d), cmp.Or(dryRun, d.DryRun)
	}
	d := allowed[max(0, slices.IndexFunc(allowed, func(d access.Decision) bool { return d.Rule != "" }))]
	out := &routespb.Access{Decision: routespb.Allowed, Reason: d.Reason, Source: sourceOf(d.Origin)}
	if dryRun != nil {
		out.DryRun = dryRun.Reason
	}
	return out
}
