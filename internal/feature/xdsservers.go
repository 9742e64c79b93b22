package feature

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/internal/policy/serverport"
	"github.com/federator/federator/peering/pb"
)

// XDSServers returns the servers of all replicas. It returns nil if the list is incomplete.
func XDSServers(replicas []*pb.XDSServer) serverport.Running {
	if len(replicas) == 0 || slices.ContainsFunc(replicas, func(r *pb.XDSServer) bool { return r.GetError() != "" || r.GetUnlisted() > 0 }) {
		return nil
	}
	return KnownXDSServers(replicas)
}

// KnownXDSServers returns the servers that the replicas have listed.
func KnownXDSServers(replicas []*pb.XDSServer) serverport.Running {
	servers := serverport.Running{}
	for _, r := range replicas {
		for _, c := range r.GetClients() {
			from, _ := netip.ParseAddrPort(c.GetAddress()) // the replica wrote it
			for _, t := range c.GetTargets() {
				at, err := netip.ParseAddrPort("0.0.0.0" + t.GetName()[max(0, strings.LastIndex(t.GetName(), ":")):])
				if t.GetRole() != "server" || err != nil {
					continue
				}
				ip := from.Addr()
				if bound, err := netip.ParseAddrPort(t.GetName()); err == nil && !bound.Addr().IsUnspecified() {
					ip = bound.Addr()
				}
				servers[netip.AddrPortFrom(ip.Unmap(), at.Port())] = c.GetIdentity()
			}
		}
	}
	return servers
}
