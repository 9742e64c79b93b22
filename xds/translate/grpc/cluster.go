package grpc

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// CertificateProvider is the name under which a gRPC bootstrap lists the SVID's files.
const CertificateProvider = "svid"

// grpcCluster builds a cluster under its current name or a previous one. A client
// that still uses a previous name gets the current TLS settings and endpoints too.
func grpcCluster(o *ir.Config, name string, spec ir.ClusterSpec) *clusterv3.Cluster {
	c := translate.EDSCluster(name)
	if base := ir.BaseName(name); name != base {
		c.EdsClusterConfig.ServiceName = base
	}
	if o.MTLS.Covers(spec.Port) {
		c.TransportSocket = translate.OverTLS(&tlsv3.UpstreamTlsContext{CommonTlsContext: grpcTLS(o.Servers)})
	}
	ApplyClusterPolicy(c, traffic.Effective{Settings: spec.Settings})
	return c
}

// grpcTLS shows the SVID and accepts the peers. A server must name none (gRFC A29).
func grpcTLS(peers []string) *tlsv3.CommonTlsContext {
	files := &tlsv3.CertificateProviderPluginInstance{InstanceName: CertificateProvider}
	validation := translate.SANValidation(peers)
	validation.CaCertificateProviderInstance = files
	for _, id := range peers {
		//lint:ignore SA1019 Go, Java, C++ and Node read this field only, and accept any identity without it.
		validation.MatchSubjectAltNames = append(validation.MatchSubjectAltNames, translate.Matcher(id))
	}
	return &tlsv3.CommonTlsContext{
		TlsCertificateProviderInstance: files,
		ValidationContextType:          &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: validation},
	}
}
