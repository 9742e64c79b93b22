package xds

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
)

// server returns the builder for a listener or route configuration whose name has [serverPrefix].
func (a clientContext) server(k kind, name string) resourceBuilder {
	if a.proxy != nil {
		return resourceBuilder{}
	}
	return a.grpcServer(k, name)
}

func (a clientContext) grpcServer(k kind, name string) resourceBuilder {
	host, written, _ := net.SplitHostPort(strings.TrimPrefix(name, serverPrefix))
	port, err := strconv.ParseUint(written, 10, 16)
	if err != nil || host == "" {
		return resourceBuilder{}
	}
	ip, _ := netip.ParseAddr(host) // Node and C++ ask for what they bound, which may be a name
	return resourceBuilder{fmt.Sprintln(a.identity, a.address, a.nodeJS), []topic{{aspect: anyInbound}}, func() []*resource {
		at := netip.AddrPortFrom(ip, uint16(port))
		if k == lds {
			return []*resource{a.grpcServerListener(name, host, at)}
		}
		callers := a.callers(at)
		if callers == nil { // the policy is gone, and its connections drain
			callers = everyWorkload(a.view.trustDomain)
		}
		return []*resource{encode(name, grpcServerRoutes(name, callers))}
	}}
}

// grpcServerListener drains the server's connections when a caller or the server's own identity
// is removed. The routes alone would deny new calls, but let open streams continue.
func (a clientContext) grpcServerListener(name, host string, at netip.AddrPort) *resource {
	callers := a.callers(at)
	build := func(revocations int) *listenerv3.Listener {
		var principals []string
		if a.nodeJS {
			principals = slices.Clone(callers)
		}
		if revocations > 0 { // gRPC compares only fields that it uses; no certificate has this ID
			principals = append(principals, fmt.Sprintf("spiffe://%s/revocation/%d", a.view.trustDomain, revocations))
		}
		return grpcServerListener(name, socket(host, at.Port()), callers != nil, principals)
	}
	r := encode(name, build(0))
	r.serves, r.mtls = strings.TrimPrefix(name, serverPrefix), callers != nil
	r.revocable = &revocable{append(a.ownIdentity(at), callers...), build}
	return r
}

// endpointAt returns the address at which other workloads reach a listener of the client.
func (a clientContext) endpointAt(at netip.AddrPort) netip.AddrPort {
	ip := at.Addr().Unmap()
	if !ip.IsValid() || ip.IsUnspecified() {
		ip = a.address
	}
	return netip.AddrPortFrom(ip, at.Port())
}

// callers returns who may call the client where it listens; nil if it serves in plaintext.
func (a clientContext) callers(at netip.AddrPort) []string {
	return a.view.callers(a.identity, a.endpointAt(at))
}

// ownIdentity is an entry for the allowed list of a server's listener. It is missing while the
// server's identity is not among those of its service, so that the removal drains the server.
func (a clientContext) ownIdentity(at netip.AddrPort) []string {
	if a.view.rejectsServer(a.identity, a.endpointAt(at)) {
		return nil
	}
	return []string{"self"}
}

// serveListeners returns the listeners of a port that Envoy serves. The first one accepts the
// connections, and is drained when Envoy's own identity is removed from the service.
func (a clientContext) serveListeners(at netip.AddrPort) []*resource {
	callers := a.callers(at)
	listeners := servedPort{at}.listeners(a.proxy, callers, a.view.trustDomain)
	public := drainOnRevocation(listeners[0], a.ownIdentity(at))
	public.serves, public.mtls = at.String(), callers != nil
	return listeners
}
