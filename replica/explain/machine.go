package explain

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/mesh/machinecatalog"
	"github.com/federator/federator/peering/rpc"
)

// machineCall follows one call from a program under "run --mesh" in this replica's region.
type machineCall struct {
	podCall
	machines *machinecatalog.Catalog
	own      *machinecatalog.Machine
}

func (s *Explainer) explainMachineCall(ctx context.Context, workload string, r *routespb.ExplainCallRequest) (
	*routespb.ExplainCallResponse, error,
) {
	namespace, account, _ := strings.Cut(workload, "/")
	id := identity.WorkloadID(s.TrustDomain, namespace, account)
	if new(identity.Request).CheckWorkload(id) != nil {
		return nil, apierror.Invalid("expected the identity of a machine as NAMESPACE/ACCOUNT, found %.100q", workload)
	}
	host, port, err := splitDestination(r.GetDestination())
	if err != nil {
		return nil, err
	}
	ip, _ := netip.ParseAddr(host) // it is invalid for a name
	ip = ip.Unmap().WithZone("")
	c := &machineCall{machines: machinecatalog.ForOneCall(s.Catalog, ip), podCall: podCall{
		explainer: s,
		servers:   s.newServers(ctx),
		from:      sidecar.PodName{Namespace: namespace},
		place:     s.own(),
		out: &routespb.ExplainCallResponse{
			Pod: r.GetPod(), Identity: id.String(), Address: r.GetDestination(), Protocol: routespb.ProtocolTCP, Mtls: routespb.MTLSNo,
		},
	}}
	c.own = c.machines.Machine(&sidecar.Machine{}, namespace, account)
	if c.request, err = requestOfCall(r); err != nil {
		return nil, err
	}
	if ip.IsValid() {
		c.to = netip.AddrPortFrom(ip, port)
		err = c.explainAddress()
	} else {
		err = c.explainName(host, port)
	}
	if err != nil {
		return nil, err
	}
	return c.out, nil
}

func (c *machineCall) explainName(host string, port uint16) error {
	if c.namesExternalHost(host, port) {
		c.explainOutside(c.own.Egress(c.from.Namespace))
		c.out.MtlsReason = "the host is outside the federation"
		return nil
	}
	s := c.explainer
	name, clusterset, ok := serviceOfHost(host, c.from.Namespace, s.Zone)
	if !ok || !clusterset {
		return apierror.Invalid("a machine calls a service as NAME.NAMESPACE.svc.%s; for %.100q, pass the IP address that it resolves to",
			strings.TrimSuffix(s.Zone, "."), host)
	}
	service, err := s.Service(name.String())
	if err != nil {
		return err
	}
	if !machinecatalog.HasVirtualAddress(service) {
		return apierror.Invalid("%s is headless or has a port other than TCP, so the program chooses an endpoint; pass that IP address", name)
	}
	if !slices.Contains(service.Ports, service.TCPPort(port)) {
		return rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("%s has no TCP port %d, so the sidecar resets the connection", name, port))
	}
	c.out.Match, c.out.Target = routespb.MatchClusterset, name.String()
	e := c.newExplanation(service, port, s.Catalog.Conditions(), true)
	if err := c.addRouting(e); err != nil {
		return err
	}
	c.addServers(e, true)
	return nil
}

func (c *machineCall) explainAddress() error {
	if sidecar.VirtualNetwork().Contains(c.to.Addr()) {
		return apierror.Invalid("%s is a virtual address, which is valid for one program only; pass the name of its service", c.to.Addr())
	}
	destination := c.own.Destination(c.to, c.from.Namespace)
	if destination.Kind == sidecar.Outside {
		c.explainOutside(c.own.Egress(c.from.Namespace))
		c.out.MtlsReason = "the address belongs to no endpoint with a sidecar"
		return nil
	}
	c.out.Match = routespb.MatchEndpoint
	c.out.ProtocolReason = "the connection goes to exactly this address, so no route applies"
	c.out.MtlsReason = "the endpoint has no sidecar"
	decision := noSidecar()
	if port, found := c.serverAt(destination); found {
		c.out.Mtls = routespb.MTLSYes
		c.out.MtlsReason = "the endpoint has a sidecar"
		decision = accessOf(port.Decide(c.accessRequest(true, c.request.Path)))
	}
	c.out.Access = append(c.out.Access, decision)
	return nil
}

// serverAt returns the port of the sidecar at the dialed address, or false.
func (c *machineCall) serverAt(destination sidecar.Destination) (serverport.Port, bool) {
	if destination.Servers == nil {
		return serverport.Port{}, false
	}
	if port, found := c.servers.podPort(c.to, c.from.Namespace); found {
		return port, true
	}
	cond := c.servers.Conditions
	for _, service := range c.servers.Services {
		for _, b := range service.Backends {
			if account, port := sidecarAt(b.Set, c.to); account != "" && !cond.Topology.Remote(b.Region) {
				declared := &sidecar.Machine{Service: service.Name.Name, Ports: []catalog.Port{port}}
				pod := c.machines.Machine(declared, service.Name.Namespace, account).Pod("", "")
				return pod.Server(port.Number, cond, c.explainer.TrustDomain, b.Set.Cluster), true
			}
		}
	}
	return serverport.Port{}, false
}

// sidecarAt returns the account of the sidecar at an address of a set, or "", and the port as that sidecar declares it.
func sidecarAt(set *catalog.EndpointSet, at netip.AddrPort) (account string, port catalog.Port) {
	for _, e := range set.Endpoints {
		for _, p := range set.Ports {
			if e.Address == at.Addr() && p.Protocol == catalog.TCP && e.PortNumber(p) == at.Port() {
				p.Number = at.Port()
				return e.Sidecar, p
			}
		}
	}
	return "", port
}
