package feature

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

// XDSServers returns the servers of all replicas. It returns nil if the list is incomplete.
func XDSServers(replicas []*pb.XDSServer) serverport.Running {
	if isIncomplete(replicas) {
		return nil
	}
	return KnownXDSServers(replicas)
}

func isIncomplete(replicas []*pb.XDSServer) bool {
	return len(replicas) == 0 || slices.ContainsFunc(replicas, func(r *pb.XDSServer) bool { return r.GetError() != "" || r.GetUnlisted() > 0 })
}

// Sidecars has the NAMESPACE/NAME of the pods whose sidecar has a stream to a replica. It is nil if they are not known.
type Sidecars map[string]bool

// Lacks reports whether a pod's sidecar is known not to be connected. A replica keeps 128 bytes of its name.
func (s Sidecars) Lacks(namespace, pod string) bool {
	return s != nil && !s[namespace+"/"+brief.Clip(pod, 128, "")]
}

// ConnectedSidecars returns the sidecars of all replicas.
func ConnectedSidecars(replicas []*pb.XDSServer) Sidecars {
	if isIncomplete(replicas) {
		return nil
	}
	pods := Sidecars{}
	for _, r := range replicas {
		for _, c := range r.GetClients() {
			if c.GetRole() == "sidecar" {
				_, path, _ := strings.Cut(c.GetIdentity(), "/ns/")
				namespace, _, _ := strings.Cut(path, "/")
				pods[namespace+"/"+c.GetNode()] = true
			}
		}
	}
	return pods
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
