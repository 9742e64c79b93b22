package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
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
	return "", apierror.Invalid("expected the caller as NAMESPACE/ACCOUNT or as a SPIFFE ID, found %.100q", written)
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
			own.Cluster = b.Set.Cluster
			if !slices.ContainsFunc(splits, func(s *traffic.Split) bool { return s.Cluster == "" || s.Cluster == own.Cluster }) {
				backends = append(backends, own)
			}
		}
	case e.rule != nil:
		backends = slices.Clone(e.rule.Backends)
	}
	return slices.DeleteFunc(backends, func(b traffic.Backend) bool { return !isUsable(b) || b.Filters.Redirect != nil })
}

// receiver is a pool of servers that a request can reach.
type receiver struct {
	serverport.Pool
	backend traffic.Backend
}

func (r receiver) String() string { return r.backend.Service.String() + " in " + r.Set.Cluster }

// pools returns the servers that the request can reach, among the endpoints of one view of its service.
func (e *explanation) pools(service *catalog.Service) (all []receiver) {
	for _, b := range e.receivers() {
		version := service.Versions[b.Target()]
		if b.Service == traffic.Name(service.Name) {
			version = service
		}
		if version == nil {
			continue
		}
		for pool := range serverport.Pools(version, version.TCPPort(b.Port)) {
			if b.Cluster == "" || b.Cluster == pool.Set.Cluster {
				all = append(all, receiver{pool, b})
			}
		}
	}
	return all
}

// addAccess says what each server that can receive the request decides.
func (e *explanation) addAccess(caller string) {
	usesMTLS := serverport.MTLSOf(e.in.Conditions, e.service).Covers(e.port)
	for _, r := range e.pools(e.service) {
		request := access.Request{Method: e.request.Method, Path: e.pathAt(r.backend)}
		if usesMTLS && caller == "" {
			const reason = "the port requires mTLS; name the caller with --as NAMESPACE/ACCOUNT"
			e.addDecision(r.String(), &routespb.Access{Decision: routespb.Unknown, Reason: reason})
			continue
		}
		if usesMTLS {
			request.Caller = caller
		}
		var decisions []*routespb.Access
		endpoints := map[*routespb.Access][]serverport.Endpoint{}
		for endpoint := range r.Endpoints() {
			for _, port := range e.servers.portsAt(endpoint, "") {
				d := intern(&decisions, e.decide(port, r, request))
				endpoints[d] = append(endpoints[d], endpoint)
			}
		}
		if len(decisions) == 0 {
			decisions = append(decisions, e.decide(e.servers.OfPool(r.Pool), r, request))
		}
		for _, d := range decisions {
			e.checkEnforcement(d, r.Region, endpoints[d])
			e.addDecision(r.String(), e.servers.ifConnected(d, e.servers.podsAt(endpoints[d]...)...))
		}
	}
}

// pathAt returns the path that a backend's servers see.
func (e *explanation) pathAt(b traffic.Backend) string {
	if e.rule == nil {
		return e.request.Path
	}
	rewrite := traffic.SupportedFilters(e.client, b.Filters).Rewrite
	if rewrite == nil || rewrite.FullPath == nil && rewrite.Prefix == nil {
		rewrite = traffic.SupportedFilters(e.client, e.rule.Filters).Rewrite
	}
	return rewrite.Apply(&e.rule.Match, e.request.Path)
}

// decide returns the verdict of a port. If a third service denies the request, it says why that service has a say.
func (e *explanation) decide(port serverport.Port, r receiver, request access.Request) *routespb.Access {
	version := r.Set.Service
	v := port.Decide(request, e.service.Name, version)
	switch {
	case v.DeniedBy == catalog.ServiceName{} || v.DeniedBy == e.service.Name || v.DeniedBy == version:
	case !e.servers.IsBackendOf(version, v.DeniedBy):
		v.Reason += fmt.Sprintf(" (the policies of %s also apply to these servers)", v.DeniedBy)
	case v.NeedsMTLS:
		v.Reason = directCallsFail(v.DeniedBy, version)
	default:
		v.Reason += fmt.Sprintf(" (%s is a backend of %s)", version, v.DeniedBy)
	}
	return accessOf(v)
}

func accessOf(v serverport.Verdict) *routespb.Access {
	out := &routespb.Access{Decision: routespb.Denied, Reason: v.Reason, Source: sourceOf(v.Origin)}
	if v.Allowed {
		out.Decision = routespb.Allowed
	}
	if v.DryRun != nil {
		out.DryRun = v.DryRun.Reason
	}
	return out
}

// checkEnforcement corrects a denial for those of its endpoints that do not use xDS.
func (e *explanation) checkEnforcement(d *routespb.Access, region string, endpoints []serverport.Endpoint) {
	if d.Decision != routespb.Denied {
		return
	}
	if region != e.explainer.Self.Region {
		e.warn(fmt.Sprintf("only servers that use xDS deny requests; to see whether those in %s do, run this command in that region", region))
		return
	}
	running := feature.XDSServers(e.servers.replicas())
	var unaware []string
	for _, endpoint := range endpoints {
		if running != nil && endpoint.IsHealthy() && !running.Enforces(endpoint) {
			unaware = append(unaware, endpoint.At.String())
		}
	}
	if len(unaware) == 0 {
		return
	}
	d.Reason += ", but these endpoints are not connected to xDS as servers, and accept the request: " +
		strings.Join(brief.Most(slices.Compact(unaware), maxSuggested), ", ")
	if !slices.ContainsFunc(endpoints, running.Enforces) {
		d.Decision = routespb.NotEnforced
	}
	e.warn("to enforce access policies, " + serverport.HowToEnforceAccess)
}

// intern returns the decision of a list that is like d, and adds d if there is none.
func intern(list *[]*routespb.Access, d *routespb.Access) *routespb.Access {
	for _, other := range *list {
		if other.Decision == d.Decision && other.Reason == d.Reason && other.DryRun == d.DryRun {
			return other
		}
	}
	*list = append(*list, d)
	return d
}

// addDecision lists the servers that decide alike together.
func (e *explanation) addDecision(servers string, d *routespb.Access) {
	d = intern(&e.out.Access, d)
	d.Servers = lists.AppendNew(d.Servers, servers)
}
