//go:build e2e

package ingress

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/federator/federator/test/internal/transparency"
	"github.com/federator/federator/test/support/ingresstest"
)

func TestTransparency(t *testing.T) {
	t.Parallel()
	const http = transparency.ReadsHTTP | transparency.RoutesByHost | transparency.FacesInternet
	transparency.Run(t,
		transparency.Path{Name: "HTTPRoute", Traits: http, Open: openHTTPRoutes},
		transparency.Path{Name: "TCPRoute", Open: openTCPRoutes},
	)
}

func openHTTPRoutes(t *testing.T, servers []transparency.Server) (addresses []netip.AddrPort) {
	r, objects := ingresstest.NewReplica(t), gateway(httpListener)
	for _, s := range servers {
		protocol := ""
		if s.HTTP2 {
			protocol = "kubernetes.io/h2c"
		}
		r.CreateService("shop/"+s.Name, protocol, s.Address)
		objects += route(s.Name, s.Name+"."+transparency.Namespace, to(s.Name))
	}
	r.Create(objects)
	e := r.StartEnvoy("shop/edge")
	for range servers {
		addresses = append(addresses, netip.AddrPortFrom(e.Node.Address, 8080))
	}
	return addresses
}

// openTCPRoutes gives each server a ListenerSet, because they are more than a Gateway may have listeners.
func openTCPRoutes(t *testing.T, servers []transparency.Server) (addresses []netip.AddrPort) {
	const format = `
---
{kind: ListenerSet, metadata: {namespace: shop, name: %[1]s}, spec: {parentRef: {name: edge}, listeners: [{name: tcp, port: %[2]d, protocol: TCP}]}}
---
{kind: TCPRoute, metadata: {namespace: shop, name: %[1]s}, spec: {parentRefs: [{kind: ListenerSet, name: %[1]s}], rules: [{%[3]s}]}}
`
	r, objects := ingresstest.NewReplica(t), withListenerSets(gateway(httpListener))
	e := r.NewEnvoy("shop/edge")
	for i, s := range servers {
		r.CreateService("shop/"+s.Name, "", s.Address)
		addresses = append(addresses, netip.AddrPortFrom(e.Node.Address, uint16(9000+i)))
		objects += fmt.Sprintf(format, s.Name, addresses[i].Port(), to(s.Name))
	}
	r.Create(objects)
	e.Start()
	e.AwaitReady()
	return addresses
}
