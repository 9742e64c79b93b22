package grpc

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// serverBuilder builds the listener of a server, or its routes.
type serverBuilder struct {
	kind translate.Kind
	name string
	// host is as the server has written it. Node and C++ ask for what they bound, which may be a name.
	host   string
	at     netip.AddrPort
	server ir.Workload
	nodeJS bool
}

func (t Translator) server(c translate.Client, k translate.Kind, name string) translate.Builder {
	host, written, _ := net.SplitHostPort(strings.TrimPrefix(name, ir.ServerPrefix))
	port, err := strconv.ParseUint(written, 10, 16)
	if err != nil || host == "" {
		return nil
	}
	ip, _ := netip.ParseAddr(host)
	at := netip.AddrPortFrom(ip, uint16(port))
	return translate.Shared(serverBuilder{kind: k, name: name, host: host, at: at, server: c.AsServer(), nodeJS: t.nodeJS})
}

func (serverBuilder) Topics() []ir.Topic { return []ir.Topic{{Aspect: ir.AnyInbound}} }

func (b serverBuilder) Build(v *ir.View, _ *translate.Memo) []*translate.Resource {
	policy := v.PolicyOf(b.server.Identity, b.server.EndpointAt(b.at), true)
	if b.kind == translate.LDS {
		return []*translate.Resource{b.listener(v, policy)}
	}
	return []*translate.Resource{translate.Encode(b.name, grpcServerRoutes(b.name, policy.Table))}
}

// listener drains the server's connections when a caller loses access or the server's own
// identity is removed. The routes alone would deny new calls, but let open streams continue.
func (b serverBuilder) listener(v *ir.View, policy serverport.Policy) *translate.Resource {
	build := func(revocations int) *listenerv3.Listener {
		var inListener access.Table
		if b.nodeJS {
			inListener = append(inListener, policy.Table...)
		}
		if revocations > 0 { // gRPC compares only fields that it uses; no certificate has this ID
			inListener = append(inListener, access.Class{Caller: fmt.Sprintf("spiffe://%s/revocation/%d", v.TrustDomain, revocations)})
		}
		return grpcServerListener(b.name, ir.Socket(b.host, b.at.Port()), policy, inListener)
	}
	r := translate.Encode(b.name, build(0))
	r.Serves, r.MTLS = strings.TrimPrefix(b.name, ir.ServerPrefix), policy.Callers != nil
	r.HasRoutes = needsRoutes(&policy)
	r.Revocable = &translate.Revocable{Allowed: append(v.OwnIdentity(b.server, b.at), policy.Callers...), Table: policy.Table, Governed: policy.Governed, Build: build}
	return r
}
