package operator

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/locality"
)

// callerID returns the SPIFFE ID of a caller, or "" if none is given.
func callerID(written, trustDomain string) (string, error) {
	switch {
	case written == "":
		return "", nil
	case strings.Contains(written, "*") || len(written) > maxExplainedText:
	case strings.HasPrefix(written, "spiffe://") || catalog.ValidateCaller(written) == nil:
		return access.Caller(written).ID(trustDomain), nil
	}
	return "", invalid("expected the caller as NAMESPACE/ACCOUNT or as a SPIFFE ID, found %.100q", written)
}

// receivers returns the backends whose servers the request can reach.
func (e *explanation) receivers() (backends []traffic.Backend) {
	own := traffic.Backend{Service: traffic.Name(e.service.Name), Port: e.port.Number, Weight: 1}
	switch {
	case e.out.Outcome == routespb.OutcomeNoRoute || e.rule != nil && e.rule.Default:
		splits := locality.SplitsOf(e.service, e.port.Number, e.in.Client.Region)
		for _, s := range splits {
			backends = append(backends, s.Backends...)
		}
		for _, b := range e.service.Backends {
			if own.Cluster = b.Set.Cluster; !slices.ContainsFunc(splits, func(s *traffic.Split) bool { return s.Cluster == "" || s.Cluster == own.Cluster }) {
				backends = append(backends, own)
			}
		}
	case e.rule != nil:
		backends = slices.Clone(e.rule.Backends)
	}
	return slices.DeleteFunc(backends, func(b traffic.Backend) bool { return b.Weight == 0 || b.Problem != "" || b.Filters.Redirect != nil })
}

// addAccess asks the policies of each cluster whose servers can receive the request.
func (e *explanation) addAccess(ctx context.Context, caller string) {
	xdsServers := sync.OnceValue(func() diagnose.ServerIdentities { return diagnose.XDSServers(e.server.xdsClients(ctx)) })
	for _, b := range e.receivers() {
		version := e.service.Versions[b.Target()]
		if b.Service == traffic.Name(e.service.Name) {
			version = e.service
		}
		if version == nil {
			continue
		}
		request := access.Request{TrustDomain: e.server.TrustDomain, Caller: caller, Method: e.request.Method, Path: e.pathAt(b)}
		uses := e.server.usesAsBackend(version.Name)
		for _, part := range version.Backends {
			if cluster := part.Set.Cluster; b.Cluster == "" || b.Cluster == cluster {
				d := e.decide(version, uses, b.Port, cluster, request)
				e.checkEnforcement(d, part, version.TCPPort(b.Port), xdsServers)
				e.addDecision(b.Service.String()+" in "+cluster, d)
			}
		}
	}
}

// pathAt returns the path that a backend's servers see.
func (e *explanation) pathAt(b traffic.Backend) string {
	if e.rule == nil {
		return e.request.Path
	}
	rewrite := e.applied(b.Filters).Rewrite
	if rewrite == nil || rewrite.FullPath == nil && rewrite.Prefix == nil {
		rewrite = e.applied(e.rule.Filters).Rewrite
	}
	return rewrite.Apply(&e.rule.Match, e.request.Path)
}

// decide applies the parent's policies, then those of the backend itself, and then those of its other parents.
// Parents in other namespaces do not count.
func (e *explanation) decide(version *catalog.Service, uses []backendUse, port uint16, cluster string, r access.Request) *routespb.Access {
	cond := e.in.Conditions
	usesMTLS := cond.MTLS[e.service.Name.String()].Covers(e.port)
	if usesMTLS && r.Caller == "" {
		return &routespb.Access{Decision: routespb.Unknown, Reason: "the port requires mTLS; name the caller with --as NAMESPACE/ACCOUNT"}
	}
	d := cond.Authorize(e.service, e.port, cluster, r)
	if !tenancy.Governs(e.service.Name, version.Name) {
		d = cond.Authorize(version, version.TCPPort(port), cluster, r)
	} else if d.Allowed && version.Name != e.service.Name {
		p := version.TCPPort(port)
		own := cond.Authorize(version, p, cluster, r)
		if usesMTLS && !cond.MTLS[version.Name.String()].Covers(p) { // its servers know the caller through the parent's mTLS
			own = cond.Access.Decide(access.Scope{Service: traffic.Name(version.Name), Port: version.AccessPort(p), Clusters: []string{cluster}}, r)
		}
		dryRun := cmp.Or(d.DryRun, own.DryRun)
		if !own.Allowed {
			d = own
		} else {
			d.DryRun = dryRun
		}
	}
	if others := e.decideForOtherParents(uses, port, cluster, r); d.Allowed && !others.Allowed {
		d = others
	} else if d.Allowed {
		d.DryRun = cmp.Or(d.DryRun, others.DryRun)
	}
	out := &routespb.Access{Decision: routespb.Denied, Reason: d.Reason, Source: sourceOf(d.Origin)}
	if d.Allowed {
		out.Decision = routespb.Allowed
	}
	if d.DryRun != nil {
		out.DryRun = d.DryRun.Reason
	}
	return out
}

// addDecision lists the servers that decide alike together.
func (e *explanation) addDecision(servers string, d *routespb.Access) {
	i := slices.IndexFunc(e.out.Access, func(a *routespb.Access) bool {
		return a.Decision == d.Decision && a.Reason == d.Reason && a.DryRun == d.DryRun
	})
	if i < 0 {
		i, e.out.Access = len(e.out.Access), append(e.out.Access, d)
	}
	if !slices.Contains(e.out.Access[i].Servers, servers) {
		e.out.Access[i].Servers = append(e.out.Access[i].Servers, servers)
	}
}
