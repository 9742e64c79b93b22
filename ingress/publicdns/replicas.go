package publicdns

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/api/publicdnspb"
	"github.com/federator/federator/peering/membership"
)

// askTimeout is shorter than the default of [membership.AskEach], because a dead replica must not delay the gateways' health checks.
const askTimeout = 500 * time.Millisecond

// Replicas finds the Envoys that are connected to any replica of the cluster.
type Replicas struct {
	Self catalog.Replica
	// All returns the known replicas, and Connect a connection to one that stays open.
	All     func() []catalog.Replica
	Connect func(catalog.Replica) (*grpc.ClientConn, error)
	// Own returns the Envoys that are connected to this replica.
	Own func() []Connection
}

// Envoys asks all other replicas at once. One that does not answer serves no Envoy for long.
func (r *Replicas) Envoys(ctx context.Context) []Connection {
	envoys := r.Own()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(r.All()), func(other catalog.Replica) bool {
		return other.Region != r.Self.Region || other.Cluster != r.Self.Cluster || other.Name == r.Self.Name
	})
	for _, reply := range membership.AskEach(ctx, r.Connect, others, listEnvoys) {
		envoys = append(envoys, reply.Answer...)
	}
	return envoys
}

func listEnvoys(ctx context.Context, _ catalog.Replica, conn *grpc.ClientConn) (envoys []Connection, err error) {
	response, err := publicdnspb.NewPublicDNSClient(conn).ListEnvoys(ctx, &publicdnspb.ListEnvoysRequest{})
	for _, e := range response.GetEnvoys() {
		status, statusErr := netip.ParseAddrPort(e.GetStatus())
		address, addressErr := netip.ParseAddr(e.GetAddress())
		if statusErr == nil && addressErr == nil {
			envoy := Envoy{
				Gateway:    traffic.Name{Namespace: e.GetNamespace(), Name: e.GetGateway()},
				Status:     status,
				Address:    address,
				Advertised: e.GetAdvertised(),
			}
			envoy.SecondAddress, _ = netip.ParseAddr(e.GetSecondAddress()) // these two are optional
			envoy.Listeners, _ = netip.ParseAddr(e.GetListeners())
			envoys = append(envoys, Connection{envoy, e.GetUnloadedSecrets()})
		}
	}
	return envoys, err
}

// Register adds the service by which the other replicas ask this one.
func (r *Replicas) Register(registrar grpc.ServiceRegistrar) {
	publicdnspb.RegisterPublicDNSServer(registrar, server{own: r.Own})
}

type server struct {
	publicdnspb.UnimplementedPublicDNSServer
	own func() []Connection
}

func (s server) ListEnvoys(context.Context, *publicdnspb.ListEnvoysRequest) (*publicdnspb.ListEnvoysResponse, error) {
	response := &publicdnspb.ListEnvoysResponse{}
	for _, e := range s.own() {
		response.Envoys = append(response.Envoys, &publicdnspb.Envoy{
			Namespace:       e.Gateway.Namespace,
			Gateway:         e.Gateway.Name,
			Status:          e.Status.String(),
			Address:         e.Address.String(),
			SecondAddress:   optional(e.SecondAddress),
			Advertised:      e.Advertised,
			Listeners:       optional(e.Listeners),
			UnloadedSecrets: e.UnloadedSecrets,
		})
	}
	return response, nil
}

func optional(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

// Connections returns what public DNS needs to know of Envoys.
func Connections(connected []ingress.Envoy) (envoys []Connection) {
	for _, e := range connected {
		envoy := Envoy{
			Gateway:       e.Gateway,
			Status:        netip.AddrPortFrom(e.Node.Address, e.Node.StatusPort),
			Address:       cmp.Or(e.Node.Advertise, e.Node.Address),
			SecondAddress: e.Node.AdvertiseSecond,
			Advertised:    e.Node.Advertise.IsValid(),
			Listeners:     e.Node.ListenersAddress(),
		}
		envoys = append(envoys, Connection{Envoy: envoy, UnloadedSecrets: e.UnloadedSecrets})
	}
	return envoys
}
