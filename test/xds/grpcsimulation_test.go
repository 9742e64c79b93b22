//go:build e2e

package xds

import (
	"slices"
	"sync"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/translate"
)

const (
	listenersURL = "type.googleapis.com/envoy.config.listener.v3.Listener"
	clustersURL  = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
)

// grpcSimulation has the xDS streams of many gRPC clients, for the routes of a [routeBench].
type grpcSimulation struct {
	t       *testing.T
	address string
	creds   credentials.TransportCredentials
	events  chan clientEvent

	// decoded has the names to which each resource refers. Real clients would not decode them on the replica's cores.
	mu      sync.RWMutex
	decoded map[string][]string
}

type clientEvent int

const (
	gotEndpoints   clientEvent = iota
	gotFinalRoutes             // listeners without a standby route
	lostStream
)

func newGRPCSimulation(t *testing.T, s *xdsserver.Server, clients int) *grpcSimulation {
	return &grpcSimulation{
		t:       t,
		address: s.Address,
		creds:   showing(s.SVID("shop/frontend", time.Now())),
		events:  make(chan clientEvent, 10*clients),
		decoded: map[string][]string{},
	}
}

// await returns when an event has happened so many times. It drops the others.
func (s *grpcSimulation) await(times int, want clientEvent) {
	timeout := time.After(patience)
	for times > 0 {
		select {
		case event := <-s.events:
			if event == lostStream {
				s.t.Fatal("the stream of a client has ended")
			}
			if event == want {
				times--
			}
		case <-timeout:
			s.t.Fatalf("%d clients have not got their response", times)
		}
	}
}

// connect returns when a new client has the listeners of some targets, their clusters, and the endpoints of those.
func (s *grpcSimulation) connect(targets []string) {
	conn := channel(s.t, s.address, s.creds, grpc.WithReadBufferSize(0))
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(s.t.Context(), grpc.WaitForReady(true))
	must.OK(s.t, err)
	go s.follow(stream, targets)
	s.await(1, gotEndpoints)
}

func (s *grpcSimulation) follow(stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesClient, targets []string) {
	requests := map[string]*discoveryv3.DiscoveryRequest{
		listenersURL: {TypeUrl: listenersURL, Node: &corev3.Node{Id: "bench"}},
		clustersURL:  {TypeUrl: clustersURL},
		endpointsURL: {TypeUrl: endpointsURL},
	}
	subscribe := func(url string, names []string) {
		if !slices.Equal(names, requests[url].GetResourceNames()) {
			requests[url].ResourceNames = names
			_ = stream.Send(requests[url]) // Recv reports a failure
		}
	}
	subscribe(listenersURL, targets)
	for {
		response, err := stream.Recv()
		if err != nil {
			s.events <- lostStream
			return
		}
		url := response.GetTypeUrl()
		requests[url].VersionInfo = response.GetVersionInfo()
		requests[url].ResponseNonce = response.GetNonce()
		_ = stream.Send(requests[url])
		if url == endpointsURL {
			s.events <- gotEndpoints
			continue
		}
		var names []string
		for _, body := range response.GetResources() {
			names = append(names, s.namesIn(body)...)
		}
		if url == clustersURL {
			subscribe(endpointsURL, names)
			continue
		}
		dropsClusters := len(names) < len(requests[clustersURL].GetResourceNames())
		subscribe(clustersURL, names)
		if dropsClusters {
			subscribe(endpointsURL, names)
		}
		if len(names) == 3*len(targets) {
			s.events <- gotFinalRoutes
		}
	}
}

// namesIn returns the clusters of a listener's routes, or the name of a cluster.
func (s *grpcSimulation) namesIn(body *anypb.Any) []string {
	s.mu.RLock()
	names, known := s.decoded[string(body.GetValue())]
	s.mu.RUnlock()
	if known {
		return names
	}
	var listener listenerv3.Listener
	var manager hcmv3.HttpConnectionManager
	var cluster clusterv3.Cluster
	if body.UnmarshalTo(&cluster) == nil {
		names = []string{cluster.GetName()}
	} else if body.UnmarshalTo(&listener) == nil && listener.GetApiListener().GetApiListener().UnmarshalTo(&manager) == nil {
		names = translate.ClustersOf(manager.GetRouteConfig())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.decoded[string(body.GetValue())] = names
	return names
}
