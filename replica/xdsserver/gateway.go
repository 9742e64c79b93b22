package xdsserver

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/xds/translate"
)

// gatewayRole is that of an east-west gateway.
type gatewayRole struct {
	basicRole
	node *eastwestxds.Node
}

// becomeGateway gives a stream the role of a gateway, if its identity has that right.
func (c *client) becomeGateway(metadata *structpb.Value) (role, translate.Translator, error) {
	s := c.server
	if s.GatewayNamespace == "" {
		return nil, nil, status.Errorf(codes.FailedPrecondition, "replica %s does not serve gateways", s.Self.Name)
	}
	if want := s.GatewayIdentity(); c.Identity != want {
		return nil, nil, status.Errorf(codes.PermissionDenied, "a gateway must have the identity %s, but this Envoy has %s; issue its certificate with \"federator svid issue %s/%s\"",
			want, c.Identity, s.GatewayNamespace, catalog.GatewayAccount)
	}
	g, err := eastwestxds.ParseNode(metadata)
	if err != nil {
		return nil, nil, status.Errorf(codes.InvalidArgument, "node.metadata.%s: %.300s; \"federator gateway bootstrap --ip IP\" writes it", eastwestxds.MetadataKey, err)
	}
	g.Cluster = cmp.Or(g.Cluster, s.Self.Cluster)
	if region := s.Catalog.Conditions().ClusterRegion[g.Cluster]; g.Cluster != s.Self.Cluster && region != s.Self.Region {
		return nil, nil, status.Errorf(codes.FailedPrecondition, "the gateway's cluster %s is not in region %s; connect it to the replicas of its own region", g.Cluster, s.Self.Region)
	}
	return &gatewayRole{basicRole{c}, g}, eastwestxds.New(g), nil
}

func (c *gatewayRole) handle(k translate.Kind, r request) (routine bool, err error) {
	// A gateway that has its status listener was configured on an earlier stream, and must stay ready.
	if k == translate.LDS && !c.subscriptions[k].asked && r.versions[eastwestxds.StatusName] != "" {
		c.Configured = true
		c.server.gatewayEvents.wake()
	}
	defer c.noteProgress()
	return c.basicRole.handle(k, r)
}

// Gateways returns the gateways that have an open stream to this replica and have accepted their
// configuration, ordered by name. Of several streams with the same name, the newest is used.
func (s *Server) Gateways() []catalog.Gateway {
	byName := map[string]catalog.Gateway{}
	for _, c := range s.gatewayClients() {
		c.mu.Lock()
		if role, ok := c.role.(*gatewayRole); ok && c.Configured {
			g := role.node
			byName[g.Name] = catalog.Gateway{
				Name: g.Name, Cluster: g.Cluster, Identity: c.Identity, Address: g.Address, Advertise: slices.Clone(g.Advertise), Balances: true,
			}
		}
		c.mu.Unlock()
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b catalog.Gateway) int { return strings.Compare(a.Name, b.Name) })
}

// GatewaysChanged is readable when the result of [Server.Gateways] may have changed. It has one reader.
func (s *Server) GatewaysChanged() <-chan struct{} { return s.gatewayEvents.ready }

// GatewayIdentity returns the SPIFFE ID that a gateway must present, or "" if the server accepts none.
func (s *Server) GatewayIdentity() string {
	if s.GatewayNamespace == "" {
		return ""
	}
	return identity.WorkloadID(s.TrustDomain, s.GatewayNamespace, catalog.GatewayAccount).String()
}

// gatewayClients returns the streams that have the identity of a gateway, the oldest first.
func (s *Server) gatewayClients() (out []*client) {
	id := s.GatewayIdentity()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.clients {
		if c.Identity == id {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, oldestFirst)
	return out
}

// noteProgress adds the status listener once the gateway has accepted everything else. So a
// gateway never reports that it is ready with a part of its configuration. A later rejection does
// not take it out of service, because all gateways of a pool might reject the same update.
func (c *gatewayRole) noteProgress() {
	if c.Configured || c.closed {
		return
	}
	for _, k := range []translate.Kind{translate.CDS, translate.EDS, translate.LDS, translate.RDS} {
		s := &c.subscriptions[k]
		if len(s.refused) > 0 || k != translate.EDS && (s.sent == 0 || s.unanswered() || s.responseDue) {
			return
		}
	}
	c.Configured = true
	c.watchAgain(translate.LDS)
	c.inbox.wake()
	c.server.gatewayEvents.wake()
}

// describe lists the regions that a gateway opens tunnels to as its targets.
func (c *gatewayRole) describe(out *pb.XDSClient) {
	peers, _ := c.server.view.Gateways.Current()
	out.Role, out.Tls, out.TargetCount = "gateway", translate.TLSMode(true), uint32(len(peers.Remote))
	for _, region := range slices.Sorted(maps.Keys(peers.Remote))[:min(len(peers.Remote), shownTargets)] {
		out.Targets = append(out.Targets, &pb.XDSTarget{Name: region, Role: out.GetRole(), Tls: out.GetTls()})
	}
}
