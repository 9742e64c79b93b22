package sidecarxds

import (
	"slices"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// fixedListenersBuilder builds the listeners that every sidecar has.
type fixedListenersBuilder struct {
	server   server
	caller   caller
	families families
	ports    listenerPorts
	secrets  string
}

func (b fixedListenersBuilder) Topics() []ir.Topic {
	return append(b.server.topics(), ir.EgressTopic(b.server.pod.Namespace))
}

func (b fixedListenersBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	directory := b.server.lookup(v)
	x := b.caller.externals(v)
	fromProgram := outboundListener(b.families, b.ports.outbound, directory.Ranges(), x)
	outbound := translate.Encode(outboundName, envoy.LimitListenerBuffers(fromProgram, envoy.LocalWindow))
	outbound.Clusters = x.hops()
	if b.ports.inbound == 0 {
		return append(x.listeners(), outbound)
	}
	ports := b.server.ports(v, m)
	fromNetwork := inboundListener(b.families, b.ports.inbound, ports, b.secrets, v.TrustDomain)
	envoy.LimitAccepts(fromNetwork)
	if b.server.observer.Signals {
		envoy.CountPlaintext(fromNetwork, dialedAddress, true)
	}
	inbound := translate.Encode(inboundName, envoy.LimitListenerBuffers(fromNetwork, envoy.NetworkWindow))
	inbound.MTLS = true
	callers := callersListener(b.ports.inbound, ports)
	if b.server.observer.Signals {
		envoy.TapServed(callers, dialedAddress)
	}
	return append(x.listeners(), outbound, inbound, translate.Encode(callersName, envoy.LimitListenerBuffers(callers, envoy.NetworkWindow)))
}

// fixedClustersBuilder builds the clusters of those listeners.
type fixedClustersBuilder struct {
	server        server
	caller        caller
	zone, secrets string
}

func (b fixedClustersBuilder) Topics() []ir.Topic {
	return append(b.server.topics(), ir.EgressTopic(b.server.pod.Namespace))
}

func (b fixedClustersBuilder) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	var collectors [][]*translate.Resource
	for _, port := range b.server.ports(v, m) {
		collectors = append(collectors, envoy.SidecarCollector(v, m, envoy.ObservedService(port.services), b.zone, b.secrets))
	}
	x := b.caller.externals(v)
	return append(slices.Concat(slices.Concat(collectors...), x.tunnelClusters(b.secrets, v.TrustDomain), x.clusters()),
		translate.Encode(outsideName, withSmallBuffers(passThrough(outsideName, outsideName))),
		translate.Encode(programName, programCluster()),
		translate.Encode(callersName, envoy.WithSmallBuffer(envoy.CallersCluster(callersName))))
}

// withSmallBuffers limits the buffers of a cluster that leads to the network.
func withSmallBuffers(c *clusterv3.Cluster) *clusterv3.Cluster {
	envoy.LimitClusterBuffers(c, envoy.NetworkWindow)
	return c
}

// originalDestination returns a cluster that connects to the address which the client has dialed.
func originalDestination(name string, connectTimeout time.Duration) *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name:                 name,
		ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_ORIGINAL_DST},
		LbPolicy:             clusterv3.Cluster_CLUSTER_PROVIDED,
		ConnectTimeout:       durationpb.New(connectTimeout),
		CleanupInterval:      durationpb.New(time.Minute),
		CircuitBreakers:      translate.NoBreakers(),
	}
}
