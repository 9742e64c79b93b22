package bootstrap

import (
	"net/netip"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate/envoy"
)

// Envoy loses the port if a listener is renamed, and rejects a change of its socket options.
func TestAServedPortKeepsItsSocketWhileAnOlderReplicaMayServeIt(t *testing.T) {
	at := netip.MustParseAddrPort("0.0.0.0:8443")
	released := &listenerv3.Listener{Name: "server/0.0.0.0:8443", Address: ir.SocketAt(at), EnableReusePort: wrapperspb.Bool(false)}
	older := envoy.Proxy{Serve: map[netip.AddrPort]netip.AddrPort{at: netip.MustParseAddrPort("127.0.0.1:8080")}}
	mixed := &Config{Servers: []*pb.XDSServer{{ListenerKeepalive: true}, {}}}
	for name, p := range map[string]envoy.Proxy{"an older bootstrap": older, "a region with an older replica": mixed.withCapabilities(older)} {
		for _, callers := range [][]string{nil, serverport.EveryWorkload("acme.example")} {
			found := &listenerv3.Listener{}
			if err := (envoy.ServedPort{At: at}).Listeners(&p, envoy.ServedPolicy{Policy: serverport.Port{}.PolicyFor(callers)}, "acme.example")[0].Body.UnmarshalTo(found); err != nil {
				t.Fatal(err)
			}
			found.FilterChains = nil
			if !proto.Equal(found, released) {
				t.Errorf("%s: expected %v, found %v", name, released, found)
			}
		}
	}
}
