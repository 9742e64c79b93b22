package xdsserver

import (
	"cmp"
	"maps"
	"slices"
	"time"

	alsv3 "github.com/envoyproxy/go-control-plane/envoy/service/accesslog/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/sidecarxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/presence"
	"github.com/federator/federator/xds/translate"
)

// A sidecar requests the cluster dst/ADDRESS:PORT when its program first dials that address, and holds the
// connection until the cluster arrives. Envoy requests each name only once, and never gives one up. So a stream keeps
// every name, answers each with a cluster whatever the address is, and sends another one when the address changes
// its owner. The same name stands for the address's listener, and for the clusters of its service.

// sidecarRole is that of the sidecar of a pod or of a machine.
type sidecarRole struct {
	basicRole
	node *sidecar.Node
	// destinations are the names of the addresses that it has.
	destinations map[string]bool
	who          presence.Sidecar
	// ended tells [Server.Sidecars] of the end of the stream. It is nil for a stream of load reports, which handles no request.
	ended func(dropped bool, now time.Time)
}

func newSidecarRole(c *client, node *sidecar.Node, who presence.Sidecar) *sidecarRole {
	return &sidecarRole{basicRole: basicRole{c}, node: node, destinations: map[string]bool{}, who: who}
}

func (c *sidecarRole) close() {
	if c.ended != nil {
		c.ended(c.conn.wasDropped(), time.Now())
	}
}

// becomeSidecar gives a stream the role of the sidecar of a pod.
func (c *client) becomeSidecar(metadata *structpb.Value) (role, translate.Translator, error) {
	s := c.server
	node, err := sidecarxds.ParseNode(metadata)
	switch {
	case err != nil:
		return nil, nil, status.Errorf(codes.InvalidArgument, "node.metadata.%s: %.300s; restart the pod to get a new bootstrap", sidecar.MetadataKey, err)
	case node.Machine != nil:
		return newSidecarRole(c, node, c.machinePresence(node)), c.machineTranslator(node), nil
	case s.Local == nil:
		return nil, nil, status.Errorf(codes.FailedPrecondition, "replica %s does not serve sidecars; enable them with \"federator install --context CLUSTER --sidecars\"", s.Self.Name)
	case !s.Local.Ready():
		return nil, nil, status.Errorf(codes.Unavailable, "replica %s has not listed the Services and pods of its cluster yet", s.Self.Name)
	}
	_, namespace := ir.WorkloadName(c.Identity)
	pod := s.Local.Pod(namespace, node.Pod)
	if pod == nil {
		return nil, nil, status.Errorf(codes.Unavailable, "replica %s knows no pod %s/%s with a sidecar yet", s.Self.Name, namespace, node.Pod)
	}
	if want := identity.WorkloadID(s.TrustDomain, namespace, pod.Account).String(); c.Identity != want {
		return nil, nil, status.Errorf(codes.PermissionDenied, "the sidecar of pod %s/%s must have the identity %s, but has %s", namespace, node.Pod, want, c.Identity)
	}
	return newSidecarRole(c, node, c.podPresence(node)), sidecarxds.New(node, namespace, s.Self.Cluster), nil
}

func (c *sidecarRole) handle(k translate.Kind, r request) (routine bool, err error) {
	if c.ended == nil {
		c.ended = c.server.Sidecars.Open(c.who, time.Now())
	}
	expected := c.takeReply(k, r)
	added, dropped := c.difference(k, r)
	added = c.noteDestinations(k, added, r)
	defer c.watchDestinations()
	return expected && len(added)+len(dropped) == 0, c.subscribe(k, added, dropped, r)
}

func (*sidecarRole) stage(q *sequencer, k translate.Kind, name string, latest *translate.Resource) staged {
	switch {
	case k == translate.CDS && latest != nil && ir.IsDestination(name):
		return staged{q.beforeDialing(name, latest), latest, ackTimeout}
	case k == translate.CDS && startsTunneling(q.subscriptions[k].held[name].resource, latest):
		return staged{q.beforeDialing(name, latest), latest, ackTimeout}
	case k == translate.LDS && latest == nil && ir.IsDestination(name):
		return staged{q.beforeClosing(name), nil, ir.RemovalTimeout}
	}
	return q.makeBeforeBreak(k, name, latest)
}

// startsTunneling reports whether the cluster of an external host now leads to the listener of an egress gateway.
func startsTunneling(held, latest *translate.Resource) bool {
	return held != nil && latest != nil && ir.IsExternal(latest.Name) && latest.HasListener && !held.HasListener
}

func (c *sidecarRole) hasDialed(name string) bool { return c.destinations[name] }

func (c *sidecarRole) describe(out *pb.XDSClient) {
	c.describeTargets(out, func(name string, r *translate.Resource) bool { return !sidecarxds.LeadsToServer(name, r) })
	c.describeLoadReports(out)
	out.Role = "sidecar"
}

// noteDestinations takes over the addresses in a request, and returns the added names without those beyond the limit.
func (c *sidecarRole) noteDestinations(k translate.Kind, added []string, r request) []string {
	if !k.Complete() {
		return added
	}
	first := !c.subscriptions[k].asked
	if first { // what it has from an earlier stream stays, whether it requested that or not
		for _, name := range slices.Sorted(maps.Keys(r.versions)) {
			c.addDestination(name)
		}
	}
	added = slices.DeleteFunc(slices.Clone(added), func(name string) bool { return name != ir.Wildcard && !c.addDestination(name) })
	if c.node.Machine != nil { // no other sidecar has its virtual addresses
		return added
	}
	if k == translate.CDS {
		c.server.rememberDialed(c.Identity, added)
	}
	if first && k == translate.CDS && len(r.versions) == 0 {
		for _, name := range c.server.likelyDestinations(c.Identity) {
			c.addDestination(name)
		}
	}
	return added
}

func (c *sidecarRole) addDestination(name string) bool {
	if ir.IsDestination(name) && len(c.destinations) < maxDestinations {
		c.destinations[name] = true
	}
	return c.destinations[name]
}

// watchDestinations watches the clusters and the listener of every address. Envoy would not reply to a
// response of a kind that it has not asked for.
func (c *sidecarRole) watchDestinations() {
	for _, k := range []translate.Kind{translate.CDS, translate.LDS} {
		watched := c.subscriptions[k].watched
		if watched[ir.Wildcard] == nil || len(watched) > len(c.destinations) {
			continue
		}
		for name := range c.destinations {
			if watched[name] == nil {
				c.watch(k, name)
			}
		}
		c.inbox.wake()
	}
}

// rememberDialed records the service addresses among the names that a sidecar has requested. While there is room it also
// records outside addresses, such as that of a database in the pods' subnet.
func (s *Server) rememberDialed(id string, names []string) {
	_, namespace := ir.WorkloadName(id)
	for _, name := range names {
		at := ir.ParseDestination(name)
		if !at.IsValid() {
			continue
		}
		destination := s.Local.Destination(at, namespace)
		s.mu.Lock()
		switch known := s.dialed[id]; {
		case slices.Contains(known, name):
		case destination.Service.Name != "":
			s.dialed[id] = append([]string{name}, known[:min(len(known), maxPreloaded-1)]...)
		case destination.Kind == sidecar.Outside && len(known) < maxPreloaded/2:
			s.dialed[id] = append(known, name)
		}
		s.mu.Unlock()
	}
}

// likelyDestinations returns the addresses that a new sidecar gets in advance, so that it can call them while no replica
// is reachable: the API server, those that the other pods of its account have called, and those of its namespace.
func (s *Server) likelyDestinations(id string) (names []string) {
	_, namespace := ir.WorkloadName(id)
	for _, at := range s.Local.Nearby(namespace, maxPreloaded) {
		names = append(names, ir.DestinationPrefix+at.String())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	dialed := s.dialed[id]
	apiServer := names[:min(1, len(names))]
	others := slices.DeleteFunc(slices.Clone(names[len(apiServer):]), func(name string) bool { return slices.Contains(dialed, name) })
	names = slices.Concat(apiServer, dialed, others)
	return names[:min(len(names), maxPreloaded)]
}

// beforeDialing holds the cluster of an address back until the sidecar has everything that it leads to.
func (q *sequencer) beforeDialing(name string, latest *translate.Resource) *translate.Resource {
	held := q.subscriptions[translate.CDS].held[name]
	waits := slices.ContainsFunc(latest.Clusters, func(cluster string) bool { return !q.usable(cluster) }) ||
		latest.HasListener && !q.subscriptions[translate.LDS].repliedTo(name) ||
		latest.HasRoutes && !q.subscriptions[translate.RDS].repliedTo(name)
	if held.version == latest.Version || !waits {
		return latest
	}
	return cmp.Or(held.resource, keepInherited)
}

// beforeClosing keeps the listener of an address until its cluster leads elsewhere.
func (q *sequencer) beforeClosing(name string) *translate.Resource {
	clusters := &q.subscriptions[translate.CDS]
	if cluster := clusters.held[name].resource; cluster != nil && !cluster.HasListener && clusters.repliedTo(name) {
		return nil
	}
	return cmp.Or(q.subscriptions[translate.LDS].held[name].resource, keepInherited)
}

// plaintextLog admits the streams of the access log service, and passes them to [Server.Plaintext].
type plaintextLog struct{ *Server }

func (s plaintextLog) StreamAccessLogs(stream alsv3.AccessLogService_StreamAccessLogsServer) error {
	id, _ := connOf(stream.Context()).Peer()
	c := &client{server: s.Server, Client: translate.Client{Identity: id.String()}}
	if err := c.charge(0); err != nil {
		return err
	}
	defer c.close()
	return s.Plaintext.Serve(stream, id)
}
