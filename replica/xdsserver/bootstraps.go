package xdsserver

import (
	"net/netip"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/mesh/egressxds"
	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/xds/ir"
)

// isOldBootstrap reports whether the metadata of a node is from a bootstrap that a release before 0.7.0 has printed. Such an Envoy
// would close its connections if it got today's listeners, or would reject them.
//
// The bootstraps of an explicit Envoy and of an egress gateway were the same in 0.6.0, and are served. Hand-written bootstraps and
// those of proxyless gRPC have none of these entries.
func isOldBootstrap(metadata map[string]*structpb.Value) bool {
	cpu := func(key string) float64 { return metadata[key].GetStructValue().GetFields()["cpu"].GetNumberValue() }
	for _, key := range []string{eastwestxds.MetadataKey, ingress.MetadataKey, sidecar.MetadataKey} {
		if metadata[key] != nil {
			return cpu(key) != ir.LongQueuesCPU
		}
	}
	if metadata[egressxds.MetadataKey] != nil {
		return cpu(egressxds.MetadataKey) == 0
	}
	return metadata[ir.MetadataKey] != nil && metadata[ir.BootstrapMetadataKey].GetNumberValue() < ir.BootstrapVersion
}

// refuseOldBootstrap returns the error that ends the stream. Envoy and the replica log it, and check reports it.
func (c *client) refuseOldBootstrap() error {
	const reason = "its bootstrap is from a release before 0.7.0"
	c.server.oldBootstraps.note(workloadAt{c.Identity, c.Address.String()}, reason, time.Now())
	return status.Errorf(codes.InvalidArgument, "Envoy %q is refused, because %s; %s", c.node, reason, xdsclients.ReplaceBootstrap)
}

// refusedBootstraps returns the workloads that are still trying to connect with an old bootstrap.
func (s *Server) refusedBootstraps(now time.Time) (refused []xdsclients.RefusedEnvoy) {
	for _, r := range s.oldBootstraps.current(nil, now) {
		address, _ := netip.ParseAddr(r.GetAddress()) // this replica wrote it
		refused = append(refused, xdsclients.RefusedEnvoy{Identity: r.GetIdentity(), Address: address})
	}
	return refused
}

func (c *client) noteOutOfMemory(metadata map[string]*structpb.Value) {
	if at, err := time.Parse(time.RFC3339, metadata[ir.OutOfMemoryKey].GetStringValue()); err == nil {
		c.killed.Store(&xdsclients.KilledSidecar{Identity: c.Identity, Node: c.node, Address: c.Address, At: at})
	}
}

// killedSidecars returns the connected Envoys whose predecessors ran out of memory, the oldest stream first.
func (s *Server) killedSidecars() (all []xdsclients.KilledSidecar) {
	for _, c := range s.connected() {
		if killed := c.killed.Load(); killed != nil {
			all = append(all, *killed)
		}
	}
	return all
}
