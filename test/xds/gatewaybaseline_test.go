//go:build e2e

package xds

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/test/performance"
	testenvoy "github.com/federator/federator/test/support/envoy"
)

// minimalProxy is a hand-written bootstrap that forwards TCP. It is a format for the listener's address, port and transport
// socket, and the same of the cluster.
const minimalProxy = `{"static_resources": {
  "listeners": [{"address": {"socket_address": {"address": %q, "port_value": %d}}, "filter_chains": [{%s "filters": [
    {"name": "tcp", "typed_config": {
      "@type": "type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy", "stat_prefix": "all", "cluster": "next"}}]}]}],
  "clusters": [{"name": "next", "load_assignment": {"cluster_name": "next", "endpoints": [{"lb_endpoints": [
    {"endpoint": {"address": {"socket_address": {"address": %q, "port_value": %d}}}}]}]}, %s "type": "STATIC"}]}}`

// minimalTLS is a format for the kind of context, its other fields, and the directory of the certificate.
const minimalTLS = `"transport_socket": {"name": "tls", "typed_config": {
  "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.%sTlsContext", %s "common_tls_context": {
    "tls_params": {"tls_maximum_protocol_version": "TLSv1_3"},
    "tls_certificates": [{"certificate_chain": {"filename": "%[3]s/svid.pem"}, "private_key": {"filename": "%[3]s/key.pem"}}],
    "validation_context": {"trusted_ca": {"filename": "%[3]s/bundle.pem"}}}}},`

// proxyPair is two Envoys that lead from an address to a server.
type proxyPair struct {
	at     netip.AddrPort
	envoys []*testenvoy.Process
}

func (p proxyPair) cpuTime(t testing.TB) (total time.Duration) {
	for _, e := range p.envoys {
		total += performance.CPUTime(t, e.Cmd.Process.Pid)
	}
	return total
}

// minimalPair starts two minimal Envoys with mTLS between them, and with the flags and the certificates of gateways.
func (n *networks) minimalPair(t testing.TB, server netip.AddrPort) proxyPair {
	svid := n.west.SVID(gatewayAccount, time.Now())
	start := func(at netip.AddrPort, downstream string, to netip.AddrPort, upstream string) *testenvoy.Process {
		bootstrap := fmt.Sprintf(minimalProxy, at.Addr(), at.Port(), downstream, to.Addr(), to.Port(), upstream)
		return runEnvoyWith(t, bootstrap, at, n.flags...)
	}
	near := freeAddress(t)
	far := freeAddress(t)
	return proxyPair{at: near, envoys: []*testenvoy.Process{
		start(far, fmt.Sprintf(minimalTLS, "Downstream", `"require_client_certificate": true,`, svid), server, ""),
		start(near, "", far, fmt.Sprintf(minimalTLS, "Upstream", "", svid)),
	}}
}
