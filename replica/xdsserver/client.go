package xdsserver

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// client is one stream. Several may have the same node: gRPC opens one for each target.
type client struct {
	server *Server
	number uint64
	from   netip.AddrPort
	conn   *watchedConn
	since  time.Time
	delta  bool
	inbox  *inbox
	issuer string // the region whose CA has signed its certificate
	// ingress repeats the role of an ingress gateway, so that listing those, twice a second, locks no other client.
	ingress atomic.Pointer[ingressRole]
	// killed is nil unless its bootstrap says that the previous Envoy ran out of memory.
	killed atomic.Pointer[xdsclients.KilledSidecar]
	// runtime is its subscription to the layer of taps.
	runtime runtimeLayer

	mu sync.Mutex
	translate.Client
	translator       translate.Translator // nil before its first request
	traits           translate.Traits
	role             role
	node, userAgent  string
	declaredLocality catalog.Locality    // in its bootstrap
	locatedWith      *catalog.Conditions // nil before its first request
	locatedPod       podLocation
	placedBy         string
	subscriptions    [translate.Kinds]subscription
	weights          weightsLayer
	revocations      revocations
	resumeDeadline   time.Time   // see [resumeTimeout]; zero if the listeners do not wait
	timer            *time.Timer // set while the [sequencer] holds an update back
	charged          int         // see [quota]
	lastAsked        time.Time   // when it last sent a request about listeners or clusters
	closed           bool
}

// podLocation is a result of [Config.PodZone].
type podLocation struct {
	zone   string
	inside bool
}

// request is one message, in terms that both protocols share.
type request struct {
	node   *corev3.Node
	url    string
	nonce  uint64
	reason string // of a refusal
	// names are all that the client watches, or with delta those that it adds.
	names, dropped []string
	versions       map[string]string // what a delta client holds from an earlier stream
	version        string            // the last state of the world that the client accepted
}

// handle processes a request. routine is true if it only acknowledged or rejected a response.
func (c *client) handle(r request) (routine bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.locatedWith == nil {
		if err := c.readFirst(r); err != nil {
			return false, err
		}
	}
	if r.url == runtimeURL {
		c.subscribeToWeights(r)
		return c.runtime.subscribe(r), nil
	}
	k, served := translate.KindOf(r.url)
	if !served || c.closed || !c.role.serves(k) { // an error would end the kinds that work
		return false, nil
	}
	if err := r.withinBounds(); err != nil {
		return false, err
	}
	return c.role.handle(k, r)
}

// takeReply records what a request says about earlier responses, and reports whether that reply was expected.
func (c *client) takeReply(k translate.Kind, r request) (expected bool) {
	if k.Complete() {
		c.lastAsked = time.Now()
	}
	s := &c.subscriptions[k]
	expected = s.reply(r.nonce, r.reason)
	if expected && r.reason != "" {
		c.server.refused(c, k, r.reason)
	}
	if k == translate.LDS && !s.asked {
		c.resume(r)
	}
	if c.timer != nil { // an update may have waited for this request
		c.inbox.wake()
	}
	return expected
}

// readFirst learns from the first request what kind of stream this is.
func (c *client) readFirst(r request) error {
	if !asksForReplicas(r) {
		return c.readNode(r.node)
	}
	list, err := newReplicaList(c, r.node)
	if err != nil {
		return err
	}
	c.warnOfMissingFallback(r.node)
	err = c.readNode(r.node)
	c.role = list
	return err
}

// readNode reads the node, which only the first request must have.
func (c *client) readNode(node *corev3.Node) error {
	version := node.GetUserAgentVersion()
	if v := node.GetUserAgentBuildVersion().GetVersion(); v != nil {
		version = fmt.Sprintf("%d.%d.%d", v.GetMajorNumber(), v.GetMinorNumber(), v.GetPatch())
	}
	c.node, c.userAgent = brief.Clip(node.GetId(), 128, ""), brief.Clip(strings.TrimSpace(node.GetUserAgentName()+" "+version), 80, "")
	c.declaredLocality = catalog.Locality{Region: brief.Clip(node.GetLocality().GetRegion(), 64, ""), Zone: brief.Clip(node.GetLocality().GetZone(), 64, "")}
	c.Signals = node.GetMetadata().GetFields()[ir.SignalsMetadataKey].GetBoolValue()
	c.NewChains = node.GetMetadata().GetFields()[ir.NewChainsMetadataKey].GetBoolValue()
	metadata := node.GetMetadata().GetFields()
	maps.Copy(metadata, metadata[ir.PodGatewayKey].GetStructValue().GetFields())
	role, translator, err := c.chooseRole(node)
	if err != nil {
		return err
	}
	c.noteOutOfMemory(metadata)
	c.role = role
	c.translator = translator
	c.traits = translator.Traits()
	c.locate()
	return nil
}

// locate finds the client's locality: by its address as DNS does, or else from its bootstrap, or
// else the replica's region. If the locality changes, the client gets new endpoints, and if its
// cluster or region changes, new routes too.
func (c *client) locate() {
	cond := c.server.view.Follower.Conditions()
	before := c.Place
	// The address of a new pod may become known only after it has connected.
	var pod podLocation
	if c.server.PodZone != nil {
		pod.zone, pod.inside = c.server.PodZone(c.Address)
	}
	if cond == c.locatedWith && pod == c.locatedPod {
		return
	}
	c.locatedWith = cond
	c.locatedPod = pod
	home := cond.ClusterOf(c.Address, c.server.Self.Cluster)
	_, known := cond.Reach[c.declaredLocality.Region]
	// A client is in the network of its replica, whatever its bootstrap says.
	plausible := !cond.Topology.Remote(c.declaredLocality.Region)
	switch at, network, _ := cond.Place(c.Address, c.server.Self.Cluster); {
	case pod.inside:
		c.Place = catalog.Locality{Region: c.server.Self.Region, Zone: pod.zone}
		c.placedBy = "address"
		home = c.server.Self.Cluster
	case network.IsValid():
		c.Place = at
		c.placedBy = "address"
	case plausible && slices.Contains(cond.Localities, c.declaredLocality):
		c.Place = c.declaredLocality
		c.placedBy = "bootstrap"
	case plausible && known: // zones in which nothing is resolve alike
		c.Place = catalog.Locality{Region: c.declaredLocality.Region}
		c.placedBy = "bootstrap"
	default: // without the zone: it is chance which replica a client gets
		c.Place = catalog.Locality{Region: c.server.Self.Region}
		c.placedBy = "replica"
	}
	if home != c.HomeCluster || c.Place.Region != before.Region {
		c.HomeCluster = home
		c.watchAgain(translate.EDS, translate.LDS, translate.RDS)
	} else if c.Place != before {
		c.watchAgain(translate.EDS)
	}
}

// watchAgain replaces the client's cache entries after its builders have changed.
func (c *client) watchAgain(changed ...translate.Kind) {
	for _, k := range changed {
		for name, old := range c.subscriptions[k].watched {
			c.server.cache.unwatch(old, c.inbox)
			c.watch(k, name)
		}
	}
}

func (c *client) watch(k translate.Kind, name string) {
	c.subscriptions[k].watched[name] = c.server.cache.watch(k, name, c.translator.Builder(c.Client, k, name), c.inbox)
	c.inbox.note(k, name)
}

// difference returns the names that a request adds and drops.
func (c *client) difference(k translate.Kind, r request) (added, dropped []string) {
	s := &c.subscriptions[k]
	// gRPC has no wildcards, and Java sends empty requests for kinds that it does not watch.
	if s.named = s.named || len(r.names) > 0; !s.named && k.Complete() && c.traits.Wildcards && (!c.delta || !s.asked) {
		r.names = []string{ir.Wildcard}
	}
	if c.delta {
		return r.names, r.dropped
	}
	wanted := make(map[string]bool, len(r.names))
	for _, name := range r.names {
		if !wanted[name] && (s.watched[name] == nil || !s.asked) {
			added = append(added, name)
		}
		wanted[name] = true
	}
	for name := range s.watched {
		if !wanted[name] {
			dropped = append(dropped, name)
		}
	}
	return added, dropped
}

// subscribe changes what the client watches. Every added name gets a response, even if the client
// has its current version, because Envoy's clusters wait for one after a reconnect.
func (c *client) subscribe(k translate.Kind, added, dropped []string, r request) error {
	s := &c.subscriptions[k]
	if len(added)+len(dropped) == 0 {
		s.asked = true
		return nil
	}
	defer c.inbox.wake()
	for _, name := range dropped {
		if e := s.watched[name]; e != nil {
			c.server.cache.unwatch(e, c.inbox)
			delete(s.watched, name)
			s.drop(name)
			if k == translate.LDS {
				delete(c.revocations, ir.Digest(name))
			}
		}
		if k.Complete() && s.watched[ir.Wildcard] != nil { // which may or may not cover it
			s.held[name] = sentVersion{}
			s.responseDue = true
		}
	}
	if err := c.charge(weight(k) * len(added)); err != nil {
		return err
	}
	for _, name := range added {
		c.watch(k, name)
		s.responseDue = true
		if name != ir.Wildcard {
			resumed := !s.asked && (r.version != "" || r.versions[name] != "")
			s.held[name] = sentVersion{inherited: resumed && !k.Complete(), resumed: resumed}
		}
	}
	if !s.asked && k.Complete() {
		for name, version := range r.versions {
			s.held[name] = sentVersion{version: version, inherited: true}
		}
	}
	s.asked = true
	// An Envoy whose clusters were warming when it reconnected may not ask for clusters
	// again (envoyproxy/envoy#34334).
	if k == translate.EDS && c.traits.PushClusters && !c.subscriptions[translate.CDS].asked {
		c.watch(translate.CDS, ir.Wildcard)
	}
	return nil
}

// due returns what the client has to be sent now.
func (c *client) due() ([]response, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.locatedWith == nil {
		return nil, nil
	}
	return c.role.due()
}

// newRound starts a round of responses.
func (c *client) newRound() *sequencer {
	c.locate()
	return &sequencer{client: c, now: time.Now()}
}

// finishRound returns the responses of a round, for these kinds in this order.
func (c *client) finishRound(order *sequencer, kinds []translate.Kind) (out []response, err error) {
	for _, k := range kinds {
		s := &c.subscriptions[k]
		stale := c.inbox.take(k)
		if k == translate.RDS && stale[envoy.HTTPName] && c.overrideWeights() {
			delete(stale, envoy.HTTPName)
		}
		if len(stale)+len(s.delayed)+len(s.kept) > 0 || s.responseDue {
			out = append(out, c.responses(k, stale, order)...)
		}
	}
	order.wakeAtDeadline()
	return append(out, c.weightResponses()...), c.charge(0)
}

func (c *client) responses(k translate.Kind, stale map[string]bool, order *sequencer) (out []response) {
	s := &c.subscriptions[k]
	stage := func(name string, latest *translate.Resource) *translate.Resource { return order.stage(k, name, latest) }
	var changed []*translate.Resource
	var removed []string
	if k.Complete() && (c.traits.Wildcards || c.delta) {
		changed, removed = s.compareAll(stage)
	} else {
		changed, removed = s.compare(stale, stage)
	}
	for _, name := range removed {
		s.drop(name)
	}
	if k == translate.CDS && c.traits.Wildcards {
		c.warm(changed)
	}
	switch {
	case len(changed)+len(removed) == 0 && !s.responseDue:
		return nil
	case k.Complete() && !c.delta && len(s.kept) > 0: // a response would delete them
		return nil
	case k.Complete() && !c.delta:
		return []response{s.respond(k, s.heldWith(changed), nil)}
	}
	slices.SortStableFunc(changed, aloneLast)
	for len(out) == 0 || len(changed) > 0 {
		n := fitting(changed)
		out = append(out, s.respond(k, changed[:n], removed))
		changed = changed[n:]
		removed = nil
	}
	return out
}

// warm sends the endpoints of changed clusters again. Envoy does not use such a cluster before
// they have come, even if they are the same.
func (c *client) warm(clusters []*translate.Resource) {
	s := &c.subscriptions[translate.EDS]
	for _, r := range clusters {
		if name := ir.BaseName(r.Name); s.watched[name] != nil {
			s.held[name] = sentVersion{resource: s.held[name].resource}
			c.inbox.note(translate.EDS, name)
		}
	}
}

// charge updates the quota with the client's current subscriptions, plus more.
func (c *client) charge(more int) error {
	cost := streamWeight + more
	for k := range translate.Kinds {
		cost += weight(k) * max(len(c.subscriptions[k].watched), len(c.subscriptions[k].held))
	}
	if err := c.server.quota.take(c.Identity, cost-c.charged); err != nil {
		return err
	}
	c.charged = cost
	return nil
}

func (c *client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.stopTimer()
	if c.role != nil {
		c.role.close()
	}
	for k := range translate.Kinds {
		for _, e := range c.subscriptions[k].watched {
			c.server.cache.unwatch(e, c.inbox)
		}
		clear(c.subscriptions[k].watched)
	}
	_ = c.server.quota.take(c.Identity, -c.charged) // giving back cannot fail
}

func (c *client) id() string { return fmt.Sprintf("%s/%d", c.server.Self.Name, c.number) }

func oldestFirst(a, b *client) int { return cmp.Compare(a.number, b.number) }
