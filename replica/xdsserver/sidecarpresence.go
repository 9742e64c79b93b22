package xdsserver

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/telemetry/envoystats"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/presence"
)

// watchedConn knows which side has ended a client's connection, and whether the client was paused.
type watchedConn struct {
	Conn
	// dropped is set by the first error or Close. It is true unless the client has closed the connection.
	dropped atomic.Pointer[bool]
	pauses  envoystats.Pauses
}

func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		byClient := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
		c.dropped.CompareAndSwap(nil, new(!byClient))
	}
	return n, err
}

func (c *watchedConn) Close() error {
	c.dropped.CompareAndSwap(nil, new(true))
	return c.Conn.Close()
}

// wasDropped reports whether the replica has ended the connection, as it does if pings get no answer. c may be nil.
func (c *watchedConn) wasDropped() bool {
	return c != nil && c.dropped.Load() != nil && *c.dropped.Load()
}

// podPresence describes the sidecar of a pod. A pod of a StatefulSet passes its name on, but not its address.
func (c *client) podPresence(node *sidecar.Node) presence.Sidecar {
	_, namespace := ir.WorkloadName(c.Identity)
	local, pod, address := c.server.Local, sidecar.PodName{Namespace: namespace, Name: node.Pod}, node.Addresses[0]
	return presence.Sidecar{
		Identity: c.Identity, Address: c.Address, Name: node.Pod, InPod: true,
		Keys: []string{c.Identity + " pod " + node.Pod},
		Runs: func() bool { return local.RunsAt(pod, address) },
	}
}

// machinePresence describes the sidecar of a program. The random key survives a change of the machine's address, and the
// port a restart of the program.
func (c *client) machinePresence(node *sidecar.Node) presence.Sidecar {
	port := node.Machine.OutboundPort
	out := presence.Sidecar{Identity: c.Identity, Address: c.Address, Name: c.node}
	if len(node.Machine.Ports) > 0 {
		port = node.Machine.Ports[0].Number
		_, namespace := ir.WorkloadName(c.Identity)
		server, name := c.server, catalog.ServiceName{Namespace: namespace, Name: node.Machine.Service}
		addresses := []netip.Addr{node.Addresses[0], c.Address}
		out.Runs = func() bool { return server.hasSidecarEndpoint(name, addresses) }
	}
	out.Keys = []string{fmt.Sprint(c.Identity, " key ", node.Machine.Key), fmt.Sprint(c.Identity, " at ", netip.AddrPortFrom(c.Address, port))}
	return out
}

// hasSidecarEndpoint reports whether a service has an endpoint with a sidecar at one of some addresses of this region.
func (s *Server) hasSidecarEndpoint(name catalog.ServiceName, addresses []netip.Addr) bool {
	service := s.Catalog.Service(name)
	if service == nil {
		return false
	}
	for _, b := range service.Backends {
		for _, e := range b.Set.Endpoints {
			if b.Region == s.Self.Region && e.Sidecar != "" && slices.Contains(addresses, e.Address) {
				return true
			}
		}
	}
	return false
}
