package xds

import (
	"fmt"
	"net/http"
	"net/netip"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
	"github.com/federator/federator/internal/traffic/access"
)

// lendsIdentity reports whether other machines can call with an Envoy's identity through a port.
func lendsIdentity(port netip.AddrPort) bool { return port.IsValid() && !port.Addr().IsLoopback() }

// limitsCallers reports whether any server that can receive the requests to a service treats callers
// differently. A cluster's policy counts only if that cluster has such servers.
func limitsCallers(policies *access.Set, s *catalog.Service) bool {
	limits := func(of *catalog.Service) bool {
		for _, b := range of.Backends {
			if policies.LimitsCallers(traffic.Name(s.Name), b.Set.Cluster) || !b.Set.Unexported && policies.LimitsCallers(traffic.Name(of.Name), b.Set.Cluster) {
				return true
			}
		}
		return false
	}
	for _, version := range s.Versions {
		if limits(version) {
			return true
		}
	}
	return limits(s)
}

// refuseSharedPort answers every request to a service's virtual hosts with an explanation.
func (o *serviceConfig) refuseSharedPort(hosts []*routev3.VirtualHost) {
	message := fmt.Sprintf("an AccessPolicy limits the callers of service %s, and this Envoy would lend its identity to everyone who reaches its port; put --listen on loopback", o.name)
	for _, host := range hosts {
		host.Routes = []*routev3.Route{directResponse(anyPath(), http.StatusForbidden, message)}
	}
}
