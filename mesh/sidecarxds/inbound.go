package sidecarxds

import (
	"slices"
	"strconv"
	"time"

	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	grpclogv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/access_loggers/grpc/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
	"github.com/federator/federator/xds/translate/xdsmatch"
)

// The listener inbound decides whether a connection uses mTLS, and terminates that. If no policy has to look at the
// connection, it connects to the program itself, which costs least and passes resets on. Otherwise it passes the connection
// to the internal listener inbound/callers, which has a filter chain for each port and class of callers, as
// [envoy.ServedPort] describes. So a change of a policy closes only the connections of the classes whose access it changes.
const (
	inboundName               = "inbound"
	callersName               = "inbound/callers"
	programName               = "inbound/program"
	mtlsChain, plaintextChain = "mtls", "plaintext"

	// inspectionTimeout is how long a plaintext client that waits for the server to speak first is delayed.
	inspectionTimeout = 250 * time.Millisecond
	// plaintextReportInterval is how often an open plaintext connection is reported again.
	plaintextReportInterval = 30 * time.Second
)

func (p *inboundPort) label() string {
	if p.number == 0 {
		return "other ports "
	}
	return "port " + strconv.Itoa(int(p.number)) + " "
}

// byInboundPort makes a choice for each port. A connection that was made to the listener's own port would loop.
func byInboundPort(l *listenerv3.Listener, own uint16, ports []inboundPort, choose func(*inboundPort) *xdsmatch.Choice) {
	choices := map[uint16]*xdsmatch.Choice{}
	for i := range ports {
		choices[ports[i].number] = choose(&ports[i])
	}
	others := choices[0]
	delete(choices, 0)
	choices[own] = refuse()
	l.FilterChainMatcher = byPort(choices, others)
}

// inboundListener accepts the connections to the pod. A strict port terminates all TLS, which includes that of proxyless gRPC.
// A permissive port terminates only that of sidecars, and passes everything else through. Making a port strict removes
// only its chains for plaintext.
func inboundListener(f families, own uint16, ports []inboundPort, secrets, trustDomain string) *listenerv3.Listener {
	l := envoy.WildcardListener(inboundName, f.loopback(), own, []*listenerv3.FilterChain{
		terminating(mtlsChain, callersName, secrets, trustDomain),
		reporting(plaintextChain, callersName),
	})
	l.TrafficDirection, l.TcpKeepalive = corev3.TrafficDirection_INBOUND, envoy.TCPKeepalive()
	l.ListenerFilters = []*listenerv3.ListenerFilter{restoreDestination(), envoy.TLSInspector()}
	l.ListenerFiltersTimeout = durationpb.New(inspectionTimeout)
	l.ContinueOnListenerFiltersTimeout = true
	// The direct chain stays while it allows no more than the policy does, so that a dry run or telemetry closes nothing.
	choose := func(policy envoy.ServedPolicy, direct *listenerv3.FilterChain, checked string) *xdsmatch.Choice {
		if policy.AllowsAll(trustDomain) {
			l.FilterChains = append(l.FilterChains, direct)
			if !policy.Records() {
				return envoy.UseChain(direct.GetName())
			}
		}
		return envoy.UseChain(checked)
	}
	byInboundPort(l, own, ports, func(p *inboundPort) *xdsmatch.Choice {
		mtls := choose(p.mtls, terminating(p.label()+mtlsChain, programName, secrets, trustDomain), mtlsChain)
		if p.strict {
			return mtls
		}
		plaintext := choose(p.plaintext, reporting(p.label()+plaintextChain, programName), plaintextChain)
		return xdsmatch.Nested(byALPN(sidecar.Protocol, mtls, plaintext))
	})
	return l
}

// passDestination tells the next listener which address the caller has dialed.
func passDestination() *listenerv3.Filter {
	value := envoy.FilterState("envoy.filters.listener.original_dst.local_ip", dialedAddress)
	value.SharedWithUpstream = statev3.FilterStateValue_ONCE
	return setState(value)
}

// terminating returns a chain that requires mTLS, and then connects to a cluster.
func terminating(name, cluster, secrets, trustDomain string) *listenerv3.FilterChain {
	proxy := envoy.TCPProxy(cluster)
	proxy.StatPrefix = "inbound_mtls"
	proxy.UpstreamConnectMode = tcpv3.UpstreamConnectMode_ON_DOWNSTREAM_TLS_HANDSHAKE
	proxy.MaxEarlyDataBytes = wrapperspb.UInt32(envoy.InternalBufferKiB << 10)
	chain := envoy.TerminatingTLS(proxy, secrets, serverport.EveryWorkload(trustDomain), sidecar.Protocol)[0]
	chain.Name = name
	if cluster == callersName {
		chain.Filters = slices.Insert(chain.Filters, 0, passDestination(), envoy.RecordCaller())
	}
	return chain
}

// reporting returns a chain for plaintext. It reports its connections to a replica, so that "federator mtls require" can
// name their callers.
func reporting(name, cluster string) *listenerv3.FilterChain {
	replicas := &corev3.GrpcService_EnvoyGrpc{ClusterName: ir.ReplicasCluster}
	log := &grpclogv3.TcpGrpcAccessLogConfig{CommonConfig: &grpclogv3.CommonGrpcAccessLogConfig{
		LogName:             sidecar.PlaintextLog,
		GrpcService:         &corev3.GrpcService{TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: replicas}},
		TransportApiVersion: corev3.ApiVersion_V3,
		BufferSizeBytes:     wrapperspb.UInt32(0), // "mtls require" must also know the callers of the last second
	}}
	proxy := envoy.TCPProxy(cluster)
	proxy.StatPrefix = "inbound_plaintext"
	proxy.AccessLog = []*accesslogv3.AccessLog{{Name: sidecar.PlaintextLog, ConfigType: &accesslogv3.AccessLog_TypedConfig{TypedConfig: translate.Pack(log)}}}
	proxy.AccessLogOptions = &tcpv3.TcpProxy_TcpAccessLogOptions{
		FlushAccessLogOnConnected: true,
		AccessLogFlushInterval:    durationpb.New(plaintextReportInterval),
	}
	chain := &listenerv3.FilterChain{Name: name, Filters: envoy.NetworkFilters(proxy)}
	if cluster == callersName {
		chain.Filters = slices.Insert(chain.Filters, 0, passDestination(), envoy.RecordNoCaller())
	}
	return chain
}

// callersListener enforces the policies, and connects to the program.
func callersListener(own uint16, ports []inboundPort) *listenerv3.Listener {
	l := envoy.InternalListener(callersName, nil)
	l.TrafficDirection = corev3.TrafficDirection_INBOUND
	l.ListenerFilters = []*listenerv3.ListenerFilter{restoreDestination()}
	byInboundPort(l, own, ports, func(p *inboundPort) *xdsmatch.Choice {
		port := servedPort(p.number)
		chains, matcher := port.CallerChains(p.label(), p.mtls)
		if !p.strict {
			chains = append(chains, port.ClassChains(p.label()+plaintextChain, p.plaintext.Table[0], p.plaintext)...)
			list := matcher.GetMatcherList()
			list.Matchers = append(list.Matchers, envoy.SelectChain(envoy.NoCaller, chains[len(chains)-1].GetName()))
		}
		matcher.OnNoMatch = refuse()
		// A closed connection would look like an outage, and the caller's sidecar would send the requests to other backends.
		if p.mtls.DeclaredHTTP {
			chains = append(chains, &listenerv3.FilterChain{Name: p.label() + "denied"})
			matcher.OnNoMatch = envoy.UseChain(p.label() + "denied")
			for _, chain := range chains {
				if len(chain.GetFilters()) == 0 {
					chain.Filters = envoy.Forbidding(deniedMessage)
				}
			}
		}
		l.FilterChains = append(l.FilterChains, chains...)
		return xdsmatch.Nested(matcher)
	})
	return l
}

const deniedMessage = `a policy denies this caller; "federator explain NAMESPACE/POD ADDRESS:PORT" shows which. ` +
	`For a caller on a machine, pass its identity and --machine`

// programCluster connects to the address that the caller has dialed, so a port that listens only on localhost stays private.
func programCluster() *clusterv3.Cluster {
	c := originalDestination(programName, envoy.HandshakeTimeout)
	envoy.LeadToProgram(c)
	envoy.AddSocketOptions(c, envoy.Priority(sidecar.ProgramPriority), envoy.LimitReceived(envoy.InternalBufferKiB<<10))
	envoy.LimitClusterBuffers(c, envoy.LocalWindow)
	return c
}
