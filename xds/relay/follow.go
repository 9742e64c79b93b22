package relay

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/xds/translate/grpc"
)

// The pause between two attempts to follow the replicas doubles from firstPause to maxPause.
const firstPause, maxPause = 100 * time.Millisecond, 5 * time.Second

// addresses returns the configured servers, and the replicas that have joined since.
func (r *Relay) addresses() []string {
	all := slices.Clone(r.Servers)
	if learned := r.learned.Load(); learned != nil {
		all = append(all, *learned...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// followReplicas keeps the list of replicas current until ctx ends.
func (r *Relay) followReplicas(ctx context.Context) {
	var pause time.Duration
	for {
		began := time.Now()
		listed, err := r.readReplicas(ctx)
		if listed && time.Since(began) > time.Second {
			pause = 0
		}
		r.Log.Debug("not following the replicas", "error", err)
		pause = wait.Backoff(pause, firstPause, maxPause)
		if !wait.For(ctx, pause+rand.N(pause)) {
			return
		}
	}
}

// readReplicas subscribes to the clusters by which gRPC finds the replicas, until the stream fails.
func (r *Relay) readReplicas(ctx context.Context) (listed bool, err error) {
	conn, err := rpc.Client(r.Connect)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(ctx)
	if err != nil {
		return false, err
	}
	var servers []any
	for _, server := range slices.Compact(slices.Sorted(slices.Values(r.Servers))) {
		servers = append(servers, server)
	}
	metadata, err := structpb.NewStruct(map[string]any{grpc.ReplicasMetadataKey: servers})
	if err != nil {
		return false, err
	}
	err = stream.Send(&discoveryv3.DiscoveryRequest{
		Node:          &corev3.Node{Id: "relay", Metadata: metadata},
		TypeUrl:       "type.googleapis.com/envoy.config.cluster.v3.Cluster",
		ResourceNames: []string{grpc.ReplicasPrefix},
	})
	for err == nil {
		var response *discoveryv3.DiscoveryResponse
		response, err = stream.Recv()
		if addresses := addressesIn(response); len(addresses) > 0 {
			listed = true
			r.learned.Store(&addresses)
		}
	}
	return listed, err
}

func addressesIn(response *discoveryv3.DiscoveryResponse) (addresses []string) {
	for _, resource := range response.GetResources() {
		var cluster clusterv3.Cluster
		if resource.UnmarshalTo(&cluster) != nil {
			continue
		}
		for _, locality := range cluster.GetLoadAssignment().GetEndpoints() {
			for _, e := range locality.GetLbEndpoints() {
				at := e.GetEndpoint().GetAddress().GetSocketAddress()
				addresses = append(addresses, net.JoinHostPort(at.GetAddress(), strconv.Itoa(int(at.GetPortValue()))))
			}
		}
	}
	return addresses
}
