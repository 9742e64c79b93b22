package strictmtls

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// refuseBrokenRoutes refuses an mTLS policy that would make a backend of a route unusable. That
// backend's share of the requests would then fail.
func (s *Policies) refuseBrokenRoutes(service *catalog.Service, next *catalog.MTLS) error {
	current := s.Catalog.Conditions().MTLS
	switches := func(p catalog.Port) bool { return next.Covers(p) && !current[service.Name.String()].Covers(p) }
	identified := func(b catalog.Backend) bool {
		awaitsSidecars := len(b.Set.Endpoints) == 0 && len(next.Servers.Identities) == 0
		return awaitsSidecars || len(b.Set.SPIFFEIDs(s.TrustDomain)) > 0
	}
	for _, link := range serverport.Links(service) {
		switch {
		case !link.IsBackend() || !switches(link.Port):
		case !slices.ContainsFunc(link.Version.Backends, identified):
			return apierror.Unmet("NOT_OFFERED", "%s is a backend of %s and names no identity, "+
				"so the requests that are routed to it would fail; %s", link.Version.Name, service.Name, serverport.HowToSetIdentities)
		case !link.Governs() && !link.VersionUsesMTLS(current):
			return apierror.Unmet("NOT_OFFERED", "%s is a backend of %s in another namespace and does not require mTLS, "+
				"so the requests that are routed to it would fail; take it out of the route, "+
				"or run federator mtls require NAMESPACE/NAME --force for both services", link.Version.Name, service.Name)
		}
	}
	for _, link := range serverport.LinksTo(s.Catalog.Services(), service.Name) {
		if !switches(link.VersionPort) || link.ParentUsesMTLS(current) {
			continue
		}
		remedy := fmt.Sprintf("require mTLS for %s first, or pass --force", link.Parent.Name)
		if !link.Governs() {
			remedy = fmt.Sprintf("pass --force, and then require mTLS for %s too", link.Parent.Name)
		}
		return apierror.Unmet("SHARED_SERVERS", "%s is a backend of %s, whose clients use plaintext on port %d, "+
			"so the requests that are routed to it would fail; %s", service.Name, link.Parent.Name, link.Port.Number, remedy)
	}
	return nil
}

// refuseSharedServers refuses a policy that would take access away from the clients of another
// port. Clients that the previous policy already rejected lose nothing, and are not counted.
func (s *Policies) refuseSharedServers(ctx context.Context, name string, before, next *catalog.MTLS) error {
	cond := s.Catalog.Conditions()
	current := map[string]*catalog.MTLS{}
	all := &serverport.Federation{
		Services:    s.Catalog.Services(),
		Conditions:  cond,
		TrustDomain: s.TrustDomain,
		Region:      s.Self.Region,
		Running:     sync.OnceValue(func() serverport.Running { return feature.KnownXDSServers(s.XDSClients(ctx)) }),
	}
	maps.Copy(current, cond.MTLS)
	current[name] = next
	found := all.SharedServers(map[string]*catalog.MTLS{name: next}, current)
	if before != nil {
		previous := *before // the previous servers, with the new callers
		previous.Callers = next.Callers
		current[name] = before
		known := all.SharedServers(map[string]*catalog.MTLS{name: &previous}, current)
		found = slices.DeleteFunc(found, func(f serverport.SharedServers) bool {
			appliedBefore := slices.ContainsFunc(known, func(k serverport.SharedServers) bool {
				return k.Service == f.Service && k.Port == f.Port && k.Plaintext == f.Plaintext
			})
			return appliedBefore && (f.Plaintext ||
				!serverport.RemovesCaller(before.Callers, next.Callers, current[f.Service.String()].Callers, s.TrustDomain))
		})
	}
	if len(found) == 0 {
		return nil
	}
	var affected []string
	for _, f := range found {
		affected = append(affected, fmt.Sprintf("port %d of %s, whose servers have %s too (%s)", f.Port, f.Service, f.Because, f.Effect()))
	}
	return apierror.Unmet("SHARED_SERVERS", "the policy of %s would also apply to %s. Servers that listen on 0.0.0.0 cannot be told apart, "+
		"so they accept only the callers that every policy allows. Give each service its own identity or port. "+
		"If one is a version of the other, apply its route first. "+
		"To change these services together, run federator mtls require NAMESPACE/NAME --force for each of them, with the same --allow list",
		name, strings.Join(brief.Most(affected, maxSuggested), ", and to "))
}

// checkPlaintextCallers refuses a policy under which calls to sidecars would fail, unless it is forced. It
// examines only the ports that become strict, so that nothing prevents the removal of a caller.
func (s *Policies) checkPlaintextCallers(
	ctx context.Context, r *pb.RequireMTLSRequest, service *catalog.Service, next *catalog.MTLS,
) (warnings []string, err error) {
	window := DefaultWindow
	if r.GetWindow() != nil {
		window = r.GetWindow().AsDuration()
	}
	if window < MinWindow || window > MaxWindow {
		return nil, apierror.Invalid("--window %s: expected %s to %s", window, MinWindow, MaxWindow)
	}
	current := s.Catalog.Conditions().MTLS[service.Name.String()]
	if s.Sidecars == nil || current != nil && len(current.Ports) == 0 {
		return nil, nil
	}
	question := &plaintextpb.SurveyRequest{Service: service.Name.String(), Window: durationpb.New(window)}
	question.Ports = lists.Map(next.Ports, func(port uint16) uint32 { return uint32(port) })
	if current != nil {
		if len(next.Ports) > 0 && !slices.ContainsFunc(next.Ports, func(port uint16) bool { return !slices.Contains(current.Ports, port) }) {
			return nil, nil
		}
		for _, port := range current.Ports {
			question.ExceptPorts = append(question.ExceptPorts, uint32(port))
		}
	}
	report := s.Sidecars.askAll(ctx, s.Catalog.Service(service.Name), question)
	if len(report.Obstacles) == 0 || r.GetForce() {
		return slices.Concat(report.Obstacles, report.Gaps), nil
	}
	gaps := ""
	if len(report.Gaps) > 0 {
		gaps = ".\nThe following does not block the command, but the list may lack callers:\n  " + strings.Join(report.Gaps, "\n  ")
	}
	return nil, apierror.Unmet("PLAINTEXT_CALLERS", "requiring mTLS for %s could make calls fail:\n  %s\n"+
		"Give these callers a sidecar, and repeat the command when nothing has used plaintext for %s (see --window), or pass --force%s",
		service.Name, strings.Join(report.Obstacles, "\n  "), window, gaps)
}

// stricterBackends says which other services a policy makes strict, because routes lead to their sidecars.
func (s *Policies) stricterBackends(name catalog.ServiceName, policy *catalog.MTLS) (warnings []string) {
	hasSidecars := func(b catalog.Backend) bool { return b.Set.HasSidecars() }
	for _, link := range governedLinks(s.Catalog, s.Sidecars.Directory(), name) {
		if link.IsBackend() && policy.Covers(link.Port) && slices.ContainsFunc(link.Version.Backends, hasSidecars) {
			warnings = append(warnings, fmt.Sprintf("port %d of %s is strict too, because a route of %s leads to it",
				link.VersionPort.Number, link.Version.Name, name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}
