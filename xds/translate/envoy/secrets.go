package envoy

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/xds/translate"
)

// DefaultSVID is the directory of a workload's certificate unless it is told another.
const DefaultSVID = envoyprocess.DefaultSVID

const SVIDSecret, BundleSecret = "svid", "bundle"

func SecretFile(name string) string { return envoyprocess.SecretFile(name) }

// WatchingSVID makes Envoy read the SDS files of a client TLS socket again whenever the directory of
// the SVID changes. Envoy rejects an SDS file whose certificate does not exist yet, and otherwise
// never recovers from that. Only the connection to the replicas needs this: Envoy gets all other
// clusters and listeners over it, so their certificate exists by then.
func WatchingSVID(socket *corev3.TransportSocket, dir string) *corev3.TransportSocket {
	var tls tlsv3.UpstreamTlsContext
	_ = socket.GetTypedConfig().UnmarshalTo(&tls) // envoyClientTLS has just encoded it
	common := tls.GetCommonTlsContext()
	for _, secret := range append(common.GetTlsCertificateSdsSecretConfigs(), common.GetCombinedValidationContext().GetValidationContextSdsSecretConfig()) {
		secret.GetSdsConfig().GetPathConfigSource().WatchedDirectory = &corev3.WatchedDirectory{Path: dir}
	}
	return translate.OverTLS(&tls)
}
