package replica

import (
	"context"
	"io"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/selfcheck"
	"github.com/federator/federator/internal/api/pb"
)

// callQueues has the calls that workloads can make in large numbers. Those of replicas and operators never wait.
type callQueues struct{ certificates, streams *selfcheck.CallQueue }

func newCallQueues() callQueues {
	return callQueues{
		certificates: selfcheck.NewCallQueue(
			pb.Enrollment_IssueSVID_FullMethodName,
			pb.Enrollment_MachineSVID_FullMethodName,
			pb.Enrollment_FetchJWT_FullMethodName,
		),
		streams: selfcheck.NewCallQueue(
			discoveryv3.AggregatedDiscoveryService_StreamAggregatedResources_FullMethodName,
			discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName,
		),
	}
}

func (r *Replica) overloadedParts() selfcheck.Overload {
	return selfcheck.Overload{
		Peer:         r.port.Overloaded(selfcheck.ReportOverloadFor),
		XDS:          r.xds.Overloaded(selfcheck.ReportOverloadFor),
		Certificates: r.queues.certificates.Overloaded(selfcheck.ReportOverloadFor),
		Streams:      r.queues.streams.Overloaded(selfcheck.ReportOverloadFor),
		DNS:          r.dns != nil && r.dns.Overloaded(selfcheck.ReportOverloadFor),
		PublicDNS:    r.publicDNS != nil && r.publicDNS.Overloaded(selfcheck.ReportOverloadFor),
	}
}

// dialAfterReplication connects to a replica for an exchange that can wait. While either replica lacks CPU, the replication stream
// gets its handshake first, because a region counts as reachable again only when that stream has caught up.
func (r *network) dialAfterReplication(ctx context.Context, to catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
	if r.lateGossip.isSlow(to) && !r.importer.Synced(to.Region) {
		return nil, nil, status.Error(codes.Unavailable, "the replica answers slowly, and replication has not caught up")
	}
	return r.peers.Dial(ctx, to)
}
