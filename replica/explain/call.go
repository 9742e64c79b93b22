package explain

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/rpc"
)

// podCall follows one call from a pod of this replica's cluster to an address.
type podCall struct {
	explainer *Explainer
	servers   *servers
	// directory is that of the cluster. It may be nil if the caller is not a pod.
	directory sidecar.Directory
	from      sidecar.PodName
	place     catalog.Locality
	to        netip.AddrPort
	// external is nil unless the call goes to an external service. If the caller has named its host, to has no address.
	external *externalCall
	request  traffic.Request
	out      *routespb.ExplainCallResponse
}

// ExplainCall implements [routespb.RoutesServer].
func (s *Explainer) ExplainCall(ctx context.Context, request *routespb.ExplainCallRequest) (*routespb.ExplainCallResponse, error) {
	if workload, isMachine := strings.CutPrefix(request.GetPod(), routespb.MachinePrefix); isMachine {
		return s.explainMachineCall(ctx, workload, request)
	}
	c, err := s.newPodCall(ctx, request)
	if err != nil {
		return nil, err
	}
	var destination sidecar.Destination
	if c.external == nil {
		destination = c.directory.Destination(c.to, c.from.Namespace)
	}
	switch {
	case destination.Kind == sidecar.Outside:
		c.explainOutside(c.directory.Egress(c.from.Namespace))
		for _, d := range c.out.Access {
			c.servers.ifConnected(d, c.from)
		}
	case destination.Service != catalog.ServiceName{}:
		err = c.explainService(destination)
	default:
		c.explainDirect(destination)
	}
	if err != nil {
		return nil, err
	}
	if !c.hasSidecar() {
		c.out.Protocol = routespb.ProtocolTCP
		c.out.ProtocolReason = "the caller has no sidecar, so no route applies"
		c.out.Mtls = routespb.MTLSNo
		c.out.MtlsReason = "the caller has no sidecar"
	}
	return c.out, nil
}

func (s *Explainer) newPodCall(ctx context.Context, r *routespb.ExplainCallRequest) (c *podCall, err error) {
	cluster := s.Cluster
	if cluster == nil {
		return nil, apierror.Unmet("NO_SIDECARS", "replica %s does not serve sidecars; pass --context with the pod's cluster, "+
			"and enable sidecars there (docs/mesh/sidecars.md); for a call from a machine, pass its identity and --machine", s.Self.Name)
	}
	if !cluster.Directory.Ready() {
		return nil, strictmtls.ErrPodsNotListed
	}
	c = &podCall{explainer: s, servers: s.newServers(ctx), directory: cluster.Directory, place: s.own()}
	c.from.Namespace, c.from.Name, _ = strings.Cut(r.GetPod(), "/")
	if catalog.ValidateLabel("namespace", c.from.Namespace) != nil || !traffic.IsSubdomain(c.from.Name) {
		return nil, apierror.Invalid("expected a pod as NAMESPACE/NAME, found %.100q", r.GetPod())
	}
	if c.request, err = requestOfCall(r); err != nil {
		return nil, err
	}
	pod := c.directory.Pod(c.from.Namespace, c.from.Name)
	described, exists := cluster.Describe(ctx, c.from)
	if pod == nil && !exists {
		return nil, rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("found no pod %s in cluster %s; check its name, "+
			"or pass --context with the pod's cluster; for a call from a machine, pass its identity and --machine", r.GetPod(), s.Self.Cluster))
	}
	if gateway := s.gatewayRunningAs(c.from.Namespace, described.Account); pod == nil && gateway != nil {
		return nil, apierror.Unmet("GATEWAY_POD", "pod %s is an Envoy of Gateway %s, which calls only the backends of its routes; "+
			"to explain a request through it, run: federator resolve URL --gateway %[2]s", r.GetPod(), gateway.Name)
	}
	if place, inside := s.locatePod(described.Address); inside {
		c.place = place
	} else if place, _, inside := s.Catalog.Conditions().Place(described.Address, s.Self.Cluster); inside {
		c.place = place
	}
	if c.to, err = c.dialled(r.GetDestination()); err != nil {
		return nil, err
	}
	c.out = &routespb.ExplainCallResponse{Pod: r.GetPod(), Address: c.to.String(), Protocol: routespb.ProtocolTCP, Mtls: routespb.MTLSNo}
	if pod != nil {
		c.out.Identity = identity.WorkloadID(s.TrustDomain, pod.Namespace, pod.Account).String()
	}
	return c, nil
}

// gatewayRunningAs returns the Gateway whose Envoys have a service account, or nil.
func (s *Explainer) gatewayRunningAs(namespace, account string) *ingress.Gateway {
	if s.Ingress == nil {
		return nil
	}
	for _, g := range s.Ingress.Store.Gateways() {
		if g.Name.Namespace == namespace && ingress.Account(g.Name.Name) == account {
			return g
		}
	}
	return nil
}

func requestOfCall(r *routespb.ExplainCallRequest) (traffic.Request, error) {
	return explainedRequest(&routespb.ExplainRequest{Method: r.GetMethod(), Path: r.GetPath(), Headers: r.GetHeaders()})
}

func (c *podCall) hasSidecar() bool { return c.out.Identity != "" }

func (c *podCall) explainOutside(egress sidecar.Egress) {
	c.out.Match = routespb.MatchOutside
	c.out.ProtocolReason = "calls to the outside pass through unchanged"
	c.out.MtlsReason = "the address belongs to no pod or Service"
	d := &routespb.Access{Decision: routespb.Allowed, Reason: "no EgressPolicy denies by default"}
	c.out.Access = append(c.out.Access, d)
	if rules := egress.Enforced; rules != nil {
		d.Reason = egressReason(rules, c.from.Namespace, c.to)
	}
	switch {
	case !egress.Enforced.Allows(c.to) && !c.hasSidecar():
		d.Decision = routespb.NotEnforced
		d.Reason = d.Reason + ", but only a sidecar enforces that"
	case !egress.Enforced.Allows(c.to):
		d.Decision = routespb.Denied
	case !egress.DryRun.Allows(c.to) && c.hasSidecar():
		d.DryRun = egressReason(egress.DryRun, c.from.Namespace, c.to)
	}
	c.addExternal(egress)
}

func egressReason(rules *sidecar.EgressRules, namespace string, to netip.AddrPort) string {
	var names []string
	for _, name := range rules.Policies {
		names = append(names, sidecar.EgressPolicyRef(namespace, name))
	}
	policies := strings.Join(brief.Most(names, maxSuggested), ", ")
	for _, exception := range rules.Allow {
		if one := (sidecar.EgressRules{Allow: []sidecar.EgressException{exception}}); one.Allows(to) {
			return fmt.Sprintf("the exception for %s in %s matches", exception.Network, policies)
		}
	}
	reason := fmt.Sprintf("no exception in %s matches, and other calls to the outside are denied", policies)
	if len(rules.Services) > 0 {
		reason += ", unless they match one of the external services " + strings.Join(brief.Most(rules.Services, maxSuggested), ", ")
	}
	return reason
}

// explainDirect explains a call to a pod, or to another address in the cluster.
func (c *podCall) explainDirect(destination sidecar.Destination) {
	c.out.Match = routespb.MatchCluster
	c.out.Target = ""
	c.out.ProtocolReason = "the connection goes to exactly this address, so no route applies"
	if destination.Pod != (sidecar.PodName{}) {
		c.out.Match = routespb.MatchPod
		c.out.Target = destination.Pod.Namespace + "/" + destination.Pod.Name
	}
	mtls := c.hasSidecar() && destination.Servers != nil
	c.out.MtlsReason = "no sidecar receives connections to this address and port"
	if mtls {
		c.out.Mtls = routespb.MTLSYes
		c.out.MtlsReason = "both pods have a sidecar"
	}
	d := noSidecar()
	if port, found := c.servers.podPort(c.to, c.from.Namespace); found && destination.Servers != nil {
		d = c.servers.ifConnected(accessOf(port.Decide(c.accessRequest(mtls, c.request.Path))), destination.Pod)
	}
	c.out.Access = append(c.out.Access, d)
}

func (c *podCall) explainService(destination sidecar.Destination) error {
	c.out.Match, c.out.Target = routespb.MatchService, destination.Service.String()
	service := c.directory.Service(destination.Service, destination.Consumer)
	cond := c.directory.Conditions()
	if destination.Kind == sidecar.FederatedService {
		c.out.Match = routespb.MatchClusterset
		service = c.explainer.Catalog.Service(destination.Service)
		cond = c.explainer.Catalog.Conditions()
	}
	if destination.Kind == sidecar.Direct && (service == nil || !slices.Contains(service.Ports, service.TCPPort(destination.Port))) {
		c.explainDirect(destination)
		return nil
	}
	if service == nil {
		return apierror.Unmet("NO_ENDPOINTS", "%s is an address of %s, of which this replica knows no endpoints", c.to, destination.Service)
	}
	routed := c.hasSidecar() && destination.Kind != sidecar.Direct
	e := c.newExplanation(service, destination.Port, cond, routed)
	c.out.ProtocolReason = "only kube-proxy can choose the endpoint of this Service, so no route applies"
	if routed {
		if err := c.addRouting(e); err != nil {
			return err
		}
	}
	// Behind an address that kube-proxy resolves, a sidecar uses mTLS for all endpoints or for none.
	c.addServers(e, routed || c.hasSidecar() && destination.Servers != nil)
	return nil
}

// newExplanation starts to follow the call through a service. Unless it is routed, the service's own endpoints get it.
func (c *podCall) newExplanation(service *catalog.Service, port uint16, cond *catalog.Conditions, routed bool) *explanation {
	s := c.explainer
	mtls := cond.MTLS[service.Name.String()]
	if routed && mtls != nil && mtls.Redirect[port] != 0 {
		port = mtls.Redirect[port]
	}
	if !routed {
		service = new(*service)
		mtls = nil
		service.Traffic, service.Versions = nil, nil
	}
	e := &explanation{
		explainer: s, servers: c.servers, service: service, port: service.TCPPort(port), client: traffic.Envoy, request: c.request,
	}
	e.in = locality.Input{
		Service: service.Offering(e.port, mtls, s.TrustDomain), Conditions: cond, Client: c.place, Port: port, Cluster: s.Self.Cluster,
	}
	if s.Ramp != nil && c.out.Match == routespb.MatchClusterset {
		e.in.Ramp = s.Ramp(service.Name)
	}
	e.out = &routespb.ExplainResponse{
		Port: uint32(port), Cluster: s.Self.Cluster, Outcome: routespb.OutcomeNoRoute,
		Resolution: &pb.ResolveResponse{Service: service.Name.String(), From: c.place.String()},
	}
	return e
}

// addRouting says what the caller's sidecar does with the call.
func (c *podCall) addRouting(e *explanation) error {
	c.out.Protocol, c.out.ProtocolReason = protocolOf(e.service, e.port)
	if c.out.Protocol == routespb.ProtocolHTTP {
		e.out.Method, e.out.Path = e.request.Method, e.request.Path
		e.chooseRule()
	}
	e.addBackends()
	if c.out.Match == routespb.MatchClusterset {
		e.addWarnings()
	}
	c.out.Routing = e.out
	c.out.Warnings = e.out.Warnings
	e.out.Warnings = nil
	return e.addPolicy()
}

// protocolOf returns how the sidecar of a caller treats a port, and why.
func protocolOf(service *catalog.Service, port catalog.Port) (protocol, reason string) {
	declared := access.ProtocolOf(port.Name, port.AppProtocol)
	switch {
	case declared == access.HTTP:
		return routespb.ProtocolHTTP, "the port declares it"
	case declared == access.TCP:
		return routespb.ProtocolTCP, "the port declares a protocol other than HTTP"
	case service.Traffic != nil && slices.ContainsFunc(service.Traffic.Rules, func(r traffic.Rule) bool { return r.Port == port.Number }):
		return routespb.ProtocolHTTP, "a route applies to the port"
	}
	return routespb.ProtocolTCP, "the port declares no protocol, and no route applies to it"
}
