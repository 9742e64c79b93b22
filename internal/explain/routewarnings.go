package operator

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/policy/traffic"
)

// This file finds the effects that a route has on its backends, and that their own objects do not show.

// backendUse says that a parent's routes send requests to a port of another service.
type backendUse struct {
	parent *catalog.Service
	catalog.PortUse
}

// usesAsBackend returns where the routes of other services lead to a service.
func (s *Server) usesAsBackend(name catalog.ServiceName) (uses []backendUse) {
	for _, parent := range s.Catalog.Services() {
		if parent.Name == name || len(parent.Versions) == 0 {
			continue
		}
		for _, use := range parent.PortUses() {
			if use.Version.Name == name {
				uses = append(uses, backendUse{parent, use})
			}
		}
	}
	return uses
}

func directCallsFail(parent, backend catalog.ServiceName) string {
	return fmt.Sprintf("%s is a backend of %s, which requires mTLS, so its servers reject direct callers, which use plaintext; "+
		"if it has any, run: federator mtls require %s", backend, parent, backend)
}

func policyNotApplied(policy traffic.Origin, parent, backend catalog.ServiceName) string {
	return fmt.Sprintf("%s does not apply to the requests that %s routes to %s; to cover them, add service %s, its route or a named rule to the policy's targetRefs",
		policy, parent, backend, parent.Name)
}

// policiesNotApplied describes the traffic policies of a backend that do not govern its parent too.
func (s *Server) policiesNotApplied(parent *catalog.Service, name catalog.ServiceName) (warnings []string) {
	backend := s.Catalog.Service(name)
	if backend == nil || name == parent.Name {
		return nil
	}
	policy := backend.Traffic.ServicePolicy()
	for section, source := range policy.Sources {
		atServers := section == "rateLimits" && len(policy.ClientLimits()) == 0
		governsParent := func(status traffic.Status) bool { return status.Origin == source.Origin }
		if !atServers && !slices.ContainsFunc(s.Catalog.TrafficStatusesOf(parent.Name), governsParent) {
			warnings = append(warnings, policyNotApplied(source.Origin, parent.Name, name))
		}
	}
	return sortedOnce(warnings)
}

func sortedOnce(texts []string) []string {
	slices.Sort(texts)
	return slices.Compact(texts)
}

// backendWarnings returns the warnings for a route or a traffic policy that need not be written yet.
func (s *Server) backendWarnings(o *traffic.Object) (warnings []string) {
	for _, name := range o.Subjects() {
		warnings = append(warnings, stickinessWarnings(s.Catalog.Service(catalog.ServiceName(name)), o.Origin)...)
	}
	if o.Route != nil {
		for _, ref := range o.Route.Parents {
			if parent := s.Catalog.Service(catalog.ServiceName(ref.Service)); parent != nil {
				warnings = append(warnings, s.routeBackendWarnings(o, ref, parent)...)
			}
		}
	}
	if o.Policy == nil || len(o.TargetRoutes()) > 0 || onlyCallerLimits(o.Policy.Settings) {
		return sortedOnce(warnings)
	}
	for _, target := range o.Subjects() {
		for _, use := range s.usesAsBackend(catalog.ServiceName(target)) {
			if !slices.Contains(o.Subjects(), traffic.Name(use.parent.Name)) {
				warnings = append(warnings, policyNotApplied(o.Origin, use.parent.Name, use.Version.Name))
			}
		}
	}
	return sortedOnce(warnings)
}

// onlyCallerLimits reports whether servers enforce all of the settings.
func onlyCallerLimits(settings traffic.Settings) bool {
	settings.RateLimits = settings.ClientLimits()
	return isEmpty(settings)
}

func isEmpty(settings traffic.Settings) bool { return string(encodeSpec(settings)) == "{}" }

func (s *Server) routeBackendWarnings(o *traffic.Object, ref traffic.Parent, parent *catalog.Service) (warnings []string) {
	mtls := s.Catalog.Conditions().MTLS
	for _, name := range o.BackendNames() {
		warnings = append(warnings, s.policiesNotApplied(parent, catalog.ServiceName(name))...)
	}
	for _, port := range parent.Ports {
		selected := (ref.Port == 0 || ref.Port == port.Number) && (ref.PortName == "" || ref.PortName == port.Name)
		if !selected || !mtls[parent.Name.String()].Covers(port) {
			continue
		}
		for _, b := range o.Route.BackendsOn(port.Number) {
			backend := s.Catalog.Service(catalog.ServiceName(b.Service))
			plaintext := func(p catalog.Port) bool {
				return p.Protocol == catalog.TCP && p.Number == b.Port && !mtls[backend.Name.String()].Covers(p)
			}
			if backend != nil && backend.Name != parent.Name && tenancy.Governs(parent.Name, backend.Name) && slices.ContainsFunc(backend.Ports, plaintext) {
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
func (s *Server) routeRemarks(service *catalog.Service) (remarks []string) {
	const maxWarnings = 10
	var routes []string
	warnings := diagnose.FailingRequests(service)
	for _, status := range s.Catalog.TrafficStatusesOf(service.Name) {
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
			strings.Join(most(sortedOnce(routes), maxSuggested), ", "), service.Name))
	}
	var ofBackends []string
	for target := range service.Versions {
		ofBackends = append(ofBackends, s.policiesNotApplied(service, catalog.ServiceName(target.Service))...)
	}
	mtls := s.Catalog.Conditions().MTLS
	for _, use := range s.usesAsBackend(service.Name) {
		ofBackends = append(ofBackends, s.policiesNotApplied(use.parent, service.Name)...)
		if mtls[use.parent.Name.String()].Covers(use.Port) && !mtls[service.Name.String()].Covers(use.VersionPort) {
			ofBackends = append(ofBackends, directCallsFail(use.parent.Name, service.Name))
		}
	}
	for _, warning := range most(append(warnings, sortedOnce(ofBackends)...), maxWarnings) {
		remarks = append(remarks, "warning: "+warning)
	}
	return remarks
}
