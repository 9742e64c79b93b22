package explain

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
)

// This file finds the effects that a route has on its backends, and that their own objects do not show.

func directCallsFail(parent, backend catalog.ServiceName) string {
	return fmt.Sprintf("%s is a backend of %s, which requires mTLS, so its servers reject direct callers, which use plaintext; "+
		"if it has any, run: federator mtls require %s", backend, parent, backend)
}

func policyNotApplied(policy traffic.Origin, parent, backend catalog.ServiceName) string {
	return fmt.Sprintf("%s does not apply to the requests that %s routes to %s; "+
		"to cover them, add service %s, its route or a named rule to the policy's targetRefs",
		policy, parent, backend, parent.Name)
}

// policiesNotApplied describes the traffic policies of a backend that do not govern its parent too.
func policiesNotApplied(c *catalog.Catalog, parent *catalog.Service, name catalog.ServiceName) (warnings []string) {
	backend := c.Service(name)
	if backend == nil || name == parent.Name {
		return nil
	}
	policy := backend.Traffic.ServicePolicy()
	for section, source := range policy.Sources {
		atServers := section == "rateLimits" && len(policy.ClientLimits()) == 0
		governsParent := func(status traffic.Status) bool { return status.Origin == source.Origin }
		if !atServers && !slices.ContainsFunc(c.TrafficStatusesOf(parent.Name), governsParent) {
			warnings = append(warnings, policyNotApplied(source.Origin, parent.Name, name))
		}
	}
	return sortedOnce(warnings)
}

func sortedOnce(texts []string) []string {
	slices.Sort(texts)
	return slices.Compact(texts)
}

// BackendWarnings returns the warnings for a route or a traffic policy that need not be written yet.
func BackendWarnings(c *catalog.Catalog, o *traffic.Object) (warnings []string) {
	for _, name := range o.Subjects() {
		warnings = append(warnings, stickinessWarnings(c.Service(catalog.ServiceName(name)), o.Origin)...)
	}
	if o.Route != nil {
		for _, ref := range o.Route.Parents {
			if parent := c.Service(catalog.ServiceName(ref.Service)); parent != nil {
				warnings = append(warnings, routeBackendWarnings(c, o, ref, parent)...)
			}
		}
	}
	if o.Policy == nil || len(o.TargetRoutes()) > 0 || onlyCallerLimits(o.Policy.Settings) {
		return sortedOnce(warnings)
	}
	for _, target := range o.Subjects() {
		for _, link := range serverport.LinksTo(c.Services(), catalog.ServiceName(target)) {
			if !slices.Contains(o.Subjects(), traffic.Name(link.Parent.Name)) {
				warnings = append(warnings, policyNotApplied(o.Origin, link.Parent.Name, link.Version.Name))
			}
		}
	}
	return sortedOnce(warnings)
}

// onlyCallerLimits reports whether servers enforce all of the settings.
func onlyCallerLimits(settings traffic.Settings) bool {
	settings.RateLimits = settings.ClientLimits()
	written, _ := structOf(settings)
	return len(written.GetFields()) == 0
}

func routeBackendWarnings(c *catalog.Catalog, o *traffic.Object, ref traffic.Parent, parent *catalog.Service) (warnings []string) {
	for _, name := range o.BackendNames() {
		warnings = append(warnings, policiesNotApplied(c, parent, catalog.ServiceName(name))...)
	}
	for _, port := range parent.Ports {
		selected := (ref.Port == 0 || ref.Port == port.Number) && (ref.PortName == "" || ref.PortName == port.Name)
		if !selected {
			continue
		}
		for _, b := range o.Route.BackendsOn(port.Number) {
			backend := c.Service(catalog.ServiceName(b.Service))
			if backend == nil || !slices.Contains(backend.Ports, backend.TCPPort(b.Port)) {
				continue
			}
			link := serverport.Link{Parent: parent, PortUse: catalog.PortUse{Port: port, Version: backend, VersionPort: backend.TCPPort(b.Port)}}
			if link.RejectsDirectCalls(c.Conditions().MTLS) {
				warnings = append(warnings, directCallsFail(parent.Name, backend.Name))
			}
		}
	}
	return warnings
}

// firstRequestNotSticky warns if Envoy chooses among the backends of a rule before it creates the
// cookie that it hashes.
func firstRequestNotSticky(r *traffic.Rule) []string {
	b := r.Policy.LoadBalancer
	if b == nil || b.ConsistentHash == nil || b.ConsistentHash.Cookie == nil || b.ConsistentHash.Cookie.TTL == nil {
		return nil
	}
	weighted := slices.DeleteFunc(slices.Clone(r.Backends), func(b traffic.Backend) bool { return b.Weight == 0 })
	if !slices.ContainsFunc(weighted, func(b traffic.Backend) bool { return !reflect.DeepEqual(b.Filters, weighted[0].Filters) }) {
		return nil
	}
	return []string{fmt.Sprintf("the backends of rule %d of %s have different filters, so the request that creates a session's cookie "+
		"may reach another backend than the rest of the session; to avoid that, move the filters to the rule", r.Index+1, r.Origin)}
}

// stickinessWarnings returns those for the rules that an object defines or balances.
func stickinessWarnings(service *catalog.Service, o traffic.Origin) (warnings []string) {
	if service == nil || service.Traffic == nil {
		return nil
	}
	for i := range service.Traffic.Rules {
		if r := &service.Traffic.Rules[i]; r.Origin == o || r.Policy.Sources["loadBalancer"].Origin == o {
			warnings = append(warnings, firstRequestNotSticky(r)...)
		}
	}
	return warnings
}

// routeRemarks names the routes that govern a service, and says what is wrong with them.
func routeRemarks(c *catalog.Catalog, service *catalog.Service) (remarks []string) {
	const maxWarnings = 10
	var routes []string
	warnings := failingRequests(service)
	for _, status := range c.TrafficStatusesOf(service.Name) {
		if status.Acceptance.Reason == traffic.Accepted && (status.Origin.Kind == traffic.HTTPRoute || status.Origin.Kind == traffic.GRPCRoute) {
			routes = append(routes, status.Origin.String())
		}
		for _, problem := range status.Problems() {
			if !slices.ContainsFunc(warnings, func(w string) bool { return strings.HasSuffix(w, problem) }) {
				warnings = append(warnings, fmt.Sprintf("%s: %s", status.Origin, problem))
			}
		}
	}
	if len(routes) > 0 {
		remarks = append(remarks, fmt.Sprintf("gRPC and Envoy clients follow %s; to explain a request, run: federator resolve %s --path /",
			strings.Join(brief.Most(sortedOnce(routes), maxSuggested), ", "), service.Name))
	}
	var ofBackends []string
	for target := range service.Versions {
		ofBackends = append(ofBackends, policiesNotApplied(c, service, catalog.ServiceName(target.Service))...)
	}
	for _, link := range serverport.LinksTo(c.Services(), service.Name) {
		ofBackends = append(ofBackends, policiesNotApplied(c, link.Parent, service.Name)...)
		if link.RejectsDirectCalls(c.Conditions().MTLS) {
			ofBackends = append(ofBackends, directCallsFail(link.Parent.Name, service.Name))
		}
	}
	for _, warning := range brief.Most(append(warnings, sortedOnce(ofBackends)...), maxWarnings) {
		remarks = append(remarks, "warning: "+warning)
	}
	return remarks
}

// failingRequests describes the requests that the routes of a service fail.
func failingRequests(s *catalog.Service) (found []string) {
	if s.Traffic == nil {
		return nil
	}
	add := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(found, text) {
			found = append(found, text)
		}
	}
	type clients struct {
		port    uint16
		cluster string
	}
	catchAll := map[clients]bool{}
	for i := range s.Traffic.Rules {
		if rule := &s.Traffic.Rules[i]; rule.Match.All() {
			catchAll[clients{rule.Port, rule.Cluster}] = true
		}
	}
	for i := range s.Traffic.Rules {
		rule := &s.Traffic.Rules[i]
		if why := rule.WhyRequestsFail(); why != "" {
			share := "all"
			if slices.ContainsFunc(rule.Backends, isUsable) {
				share = "some"
			}
			add("%s requests that match rule %d of %s fail: %s", share, rule.Index+1, rule.Origin, why)
		}
		if !catchAll[clients{rule.Port, rule.Cluster}] {
			add("requests to port %d that match no rule fail, because every rule has matches", rule.Port)
		}
	}
	return found
}
