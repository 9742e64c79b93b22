//go:build e2e

package sidecars

import (
	"net"
	"net/netip"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic/access"
	"github.com/federator/federator/test/internal/transparency"
)

func TestTransparency(t *testing.T) {
	t.Parallel()
	const http = transparency.ReadsHTTP
	transparency.Run(t,
		sidecarPath{protocol: "tcp"}.path(t, "TCP", 0),
		sidecarPath{protocol: "tcp", denied: access.Rule{Callers: []access.Caller{"other/*"}}}.path(t, "TCP with access rules", transparency.TerminatesTLS),
		sidecarPath{protocol: "http"}.path(t, "HTTP", http),
		sidecarPath{protocol: "http", denied: access.Rule{Methods: []string{"PURGE"}}}.path(t, "HTTP with access rules", http),
	)
}

type sidecarPath struct {
	protocol string
	denied   access.Rule
}

func (p sidecarPath) path(t *testing.T, name string, traits transparency.Traits) transparency.Path {
	w := newSite(t)
	client, server := w.pod("shop/client"), w.pod(transparency.Namespace+"/server")
	open := func(_ *testing.T, servers []transparency.Server) (addresses []netip.AddrPort) {
		for _, s := range servers {
			addresses = append(addresses, w.service(transparency.Namespace+"/"+s.Name, p.protocol, s.Address.Port(), server))
			// All cases connect at once. A permissive port takes a handshake that begins 250 ms late for plaintext.
			w.Object(catalog.KindMTLS, transparency.Namespace+"/"+s.Name, catalog.MTLS{})
		}
		if p.denied.Callers != nil || p.denied.Methods != nil {
			w.Object(catalog.KindAccessPolicy, transparency.Namespace+"/all", access.Policy{Deny: []access.Rule{p.denied}})
		}
		server.inject()
		client.inject()
		return addresses
	}
	return transparency.Path{
		Name: name, Traits: traits, Open: open,
		Listen: func() (net.Listener, error) { return server.Listen("tcp", server.Address()+":0") },
		Dial:   client.DialContext,
	}
}
