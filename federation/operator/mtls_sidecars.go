package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/api/plaintextpb"
	"github.com/federator/federator/internal/policy/tenancy"
	"github.com/federator/federator/internal/sidecar/strictmtls"
	"github.com/federator/federator/peering/pb"
)

// ownCluster returns nil unless this replica serves sidecars.
func (s *Server) ownCluster() *strictmtls.Cluster {
	if s.Sidecars == nil {
		return nil
	}
	return s.Sidecars.Cluster
}

// mtlsService returns an exported service, or else a Service of this replica's cluster.
func (s *Server) mtlsService(written string) (*catalog.Service, error) {
	service, err := s.service(written)
	name, invalidName := catalog.ParseServiceName(written)
	if err == nil || invalidName != nil || s.ownCluster() == nil {
		return service, err
	}
	if !s.ownCluster().Directory.Ready() {
		return nil, errPodsNotListed()
	}
	local := s.ownCluster().Directory.Service(name, "")
	if local == nil && len(s.Catalog.RefusalsOf(name)) > 0 {
		return nil, err
	}
	if local == nil {
		known := s.serviceNames()
		for _, unexported := range s.governableServices(nil, name.Namespace) {
			known = append(known, unexported.Name.String())
		}
		return nil, missing("service", written, slices.Compact(slices.Sorted(slices.Values(known))))
	}
	anonymous := func(b catalog.Backend) bool { return len(b.Set.Endpoints) > 0 && !b.Set.HasSidecars() }
	if s.Catalog.Conditions().MTLS[written] == nil && slices.ContainsFunc(local.Backends, anonymous) {
		return nil, unmet("NOT_OFFERED", "%s is not exported, and none of its pods has a sidecar, so nothing could accept mTLS; "+
			"label namespace %s with federator.dev/inject=enabled, and restart the pods", name, name.Namespace)
	}
	return local, nil
}

// checkPlaintextCallers refuses a policy under which calls to sidecars would fail, unless it is forced. It
// examines only the ports that become strict, so that nothing prevents the removal of a caller.
func (s *Server) checkPlaintextCallers(
	ctx context.Context, r *pb.RequireMTLSRequest, service *catalog.Service, next *catalog.MTLS,
) (warnings []string, err error) {
	window := strictmtls.DefaultWindow
	if r.GetWindow() != nil {
		window = r.GetWindow().AsDuration()
	}
	if window < strictmtls.MinWindow || window > strictmtls.MaxWindow {
		return nil, invalid("--window %s: expected %s to %s", window, strictmtls.MinWindow, strictmtls.MaxWindow)
	}
	current := s.Catalog.Conditions().MTLS[service.Name.String()]
	if s.Sidecars == nil || current != nil && len(current.Ports) == 0 {
		return nil, nil
	}
	question := &plaintextpb.SurveyRequest{Service: service.Name.String(), Window: durationpb.New(window)}
	for _, port := range next.Ports {
		question.Ports = append(question.Ports, uint32(port))
	}
	if current != nil {
		if len(next.Ports) > 0 && !slices.ContainsFunc(next.Ports, func(port uint16) bool { return !slices.Contains(current.Ports, port) }) {
			return nil, nil
		}
		for _, port := range current.Ports {
			question.ExceptPorts = append(question.ExceptPorts, uint32(port))
		}
	}
	report := s.Sidecars.Survey(ctx, s.Catalog.Service(service.Name), question)
	lines := slices.Concat(report.Obstacles, report.Gaps)
	if len(report.Obstacles) == 0 || r.GetForce() {
		return lines, nil
	}
	return nil, unmet("PLAINTEXT_CALLERS", "requiring mTLS for %s could make calls fail:\n  %s\n"+
		"Give these callers a sidecar, and repeat the command when nothing has used plaintext for %s (see --window), or pass --force",
		service.Name, strings.Join(lines, "\n  "), window)
}

// stricterBackends says which other services a policy makes strict, because routes lead to their sidecars.
func (s *Server) stricterBackends(name catalog.ServiceName, policy *catalog.MTLS) (warnings []string) {
	services := []*catalog.Service{s.Catalog.Service(name)}
	if cluster := s.ownCluster(); cluster != nil {
		services = append(services, cluster.Directory.Service(name, ""))
	}
	for _, service := range services {
		if service == nil {
			continue
		}
		for _, use := range tenancy.GovernedUses(service) {
			if use.Version.Name == name || !policy.Covers(use.Port) || !slices.ContainsFunc(use.Version.Backends, hasSidecars) {
				continue
			}
			warnings = append(warnings, fmt.Sprintf("port %d of %s is strict too, because a route of %s leads to it",
				use.VersionPort.Number, use.Version.Name, name))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(warnings)))
}

func hasSidecars(b catalog.Backend) bool { return b.Set.HasSidecars() }
