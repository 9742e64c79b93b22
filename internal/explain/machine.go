package operator

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/machine/machinecatalog"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/sidecar"
	"github.com/federator/federator/peering/rpc"
)

// machineCall follows one call from a program under "run --mesh" in this replica's region. Its directory is that of the
// replica's cluster, for the policies of the pods that it reaches, and may be nil.
type machineCall struct {
	podCall
	machines *machinecatalog.Catalog
	own      *machinecatalog.Machine
}

func (s *Server) explainMachineCall(ctx context.Context, workload string, r *routespb.ExplainCallRequest) (
	*routespb.ExplainCallResponse, error,
) {
	namespace, account, _ := strings.Cut(workload, "/")
	id := identity.WorkloadID(s.TrustDomain, namespace, account)
	if new(identity.Request).CheckWorkload(id) != nil {
		return nil, invalid("expected the identity of a machine as NAMESPACE/ACCOUNT, found %.100q", workload)
	}
	host, port, err := splitDestination(r.GetDestination())
	if err != nil {
		return nil, err
	}
	c := &machineCall{machines: machinecatalog.New(s.Catalog), podCall: podCall{
		server: s,
		from:   sidecar.PodName{Namespace: namespace},
		place:  catalog.Locality{Region: s.Self.Region, Zone: s.Self.Zone},
		out: &routespb.ExplainCallResponse{
			Pod: r.GetPod(), Identity: id.String(), Address: r.GetDestination(), Protocol: routespb.ProtocolTCP, Mtls: routespb.MTLSNo,
		},
	}}
	c.own = c.machines.Machine(&sidecar.Machine{}, namespace, account)
	if c.request, err = explainedRequest(&routespb.ExplainRequest{Method: r.GetMethod(), Path: r.GetPath(), Headers: r.GetHeaders()}); err != nil {
		return nil, err
	}
	c.request.Client = traffic.Envoy
	if cluster := s.ownCluster(); cluster != nil && cluster.Directory.Ready() {
		c.directory = cluster.Directory
	}
	if ip, notIP := netip.ParseAddr(host); notIP == nil {
		c.to = netip.AddrPortFrom(ip.Unmap().WithZone(""), port)
		err = c.explainAddress()
	} else {
		err = c.explainName(ctx, host, port)
	}
	if err != nil {
		return nil, err
	}
	return c.out, nil
}

func (c *machineCall) explainName(ctx context.Context, host string, port uint16) error {
	s := c.server
	name, clusterset, ok := serviceOfHost(host, c.from.Namespace, s.Zone)
	if !ok || !clusterset {
		return invalid("a machine calls a service as NAME.NAMESPACE.svc.%s; for %.100q, pass the IP address that it resolves to",
			strings.TrimSuffix(s.Zone, "."), host)
	}
	service, err := s.service(name.String())
	if err != nil {
		return err
	}
	if address, _ := c.machines.Resolve(name, 0); !address.IsValid() {
		return invalid("%s is headless or has a port other than TCP, so the program chooses an endpoint; pass that IP address", name)
	}
	if !slices.Contains(service.Ports, service.TCPPort(port)) {
		return rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("%s has no TCP port %d, so the sidecar resets the connection", name, port))
	}
	c.out.Match, c.out.Target = routespb.MatchClusterset, name.String()
	e := c.newExplanation(service, port, s.Catalog.Conditions(), true)
	if err := c.addRouting(e); err != nil {
		return err
	}
	c.addServers(ctx, e, true)
	return nil
}

func (c *machineCall) explainAddress() error {
	if sidecar.VirtualNetwork().Contains(c.to.Addr()) {
		return invalid("%s is a virtual address, which is valid for one program only; pass the name of its service", c.to.Addr())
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
	if pod, cond, cluster := c.serverAt(destination); pod != nil {
		c.out.Mtls = routespb.MTLSYes
		c.out.MtlsReason = "the endpoint has a sidecar"
		decision = c.decideAtSidecar(pod, pod.Port(c.to.Port()), cond, cluster, c.accessRequest(true, c.request.Path))
	}
	c.out.Access = append(c.out.Access, decision)
	return nil
}

// serverAt returns the sidecar at the dialed address, the conditions that it follows, and its cluster. It may return nil.
func (c *machineCall) serverAt(destination sidecar.Destination) (*sidecar.Pod, *catalog.Conditions, string) {
	if destination.Servers == nil {
		return nil, nil, ""
	}
	if c.directory != nil {
		name := c.directory.Destination(c.to, c.from.Namespace).Pod
		if pod := c.directory.Pod(name.Namespace, name.Name); pod != nil {
			return pod, c.directory.Conditions(), c.server.Self.Cluster
		}
	}
	cond := c.server.Catalog.Conditions()
	for _, service := range c.server.Catalog.Services() {
		for _, b := range service.Backends {
			if account, port := sidecarAt(b.Set, c.to); account != "" && !cond.Topology.Remote(b.Region) {
				declared := &sidecar.Machine{Service: service.Name.Name, Ports: []catalog.Port{port}}
				return c.machines.Machine(declared, service.Name.Namespace, account).Pod("", ""), cond, b.Set.Cluster
			}
		}
	}
	return nil, nil, ""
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
