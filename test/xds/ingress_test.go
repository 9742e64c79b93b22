//go:build e2e

package xds

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

const ingressObjects = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: edge}
spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: web}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}
`

// serveCallerID starts a server with an identity, which answers with that of its caller.
func serveCallerID(t *testing.T, svid string) netip.AddrPort {
	l, err := net.Listen("tcp", anyPort)
	must.OK(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.TLS.PeerCertificates[0].URIs[0].Path)
	})}
	config := &tls.Config{Certificates: xdsserver.Showing(svid).Certificates, ClientAuth: tls.RequireAnyClientCert}
	go func() { _ = server.Serve(tls.NewListener(l, config)) }()
	t.Cleanup(func() { _ = server.Close() })
	return netip.MustParseAddrPort(l.Addr().String())
}

func TestAnIngressGatewayCallsAnotherNetworkUnderItsOwnIdentity(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	n := newNetworksWith(t, r.Server)
	_, remote := n.pair()
	set := ingresstest.HTTPSet("shop/web", "east", serveCallerID(t, n.east.SVID("shop/web", time.Now())))
	set.Identities = []string{"shop/web"}
	n.export(set)
	n.openLanes(1, set)
	r.Catalog.SetGatewayHealth(map[string]catalog.GatewayHealth{"w": {State: catalog.GatewayReady, Reaches: map[string]bool{"east": true}}})
	r.Object(catalog.KindMTLS, "shop/web", catalog.MTLS{})
	r.Apply(ingressObjects)
	public := netip.MustParseAddrPort(r.StartEnvoy("shop/edge").At(8080))
	gets(t, public, "shop.example.com", "200 /ns/shop/sa/edge-gateway")

	// On loopback the server could also be reached directly.
	remote.Kill()
	gets(t, public, "shop.example.com", "503")
}
