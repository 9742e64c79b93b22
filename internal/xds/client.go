package xds

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/eastwest/eastwestxds"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/sidecar"
	"github.com/federator/federator/internal/xds/ir"
	"github.com/federator/federator/internal/xds/translate"
	"github.com/federator/federator/internal/xds/translate/envoy"
	"github.com/federator/federator/internal/xds/translate/grpc"
)

// client is one stream. Several may have the same node: gRPC opens one for each target.
type client struct {
	server *Server
	number uint64
	from   netip.AddrPort
	since  time.Time
	delta  bool
	inbox  *inbox
	issuer string // the region whose CA has signed its certificate
	// listed is set once the stream belongs to an ingress gateway that has accepted its configuration.
	listed atomic.Pointer[Ingress]
	// runtime is its subscription to the layer of taps.
	runtime runtimeLayer

	mu sync.Mutex
	translate.Client
	translator       translate.Translator // nil before its first request
	traits           translate.Traits
	gateway          *eastwestxds.Node // nil unless it is an east-west gateway
	sidecar          *sidecar.Node     // nil unless it is a sidecar
	ingress          *ingressRole      // nil unless it is an ingress gateway
	destinations     map[string]bool   // the names of the addresses that a sidecar has
	node, userAgent  string
	declaredLocality catalog.Locality    // in its bootstrap
	locatedWith      *catalog.Conditions // nil before its first request
	placedBy         string
	subscriptions    [translate.Kinds]subscription
	revocations      revocations
	resumeDeadline   time.Time    // see [resumeTimeout]; zero if the listeners do not wait
	timer            *time.Timer  // set while the [sequencer] holds an update back
	charged          int          // see [quota]
	lastAsked        time.Time    // when it last sent a request about listeners or clusters
	replicaList      *replicaList // set if the stream only resolves the replicas
	closed           bool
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
		return c.runtime.subscribe(r), nil
	}
	k, served := translate.KindOf(r.url)
	if !served || c.closed || k >= translate.SDS && c.ingress == nil { // an error would end the kinds that work
		return false, nil
	}
	if err := r.withinBounds(); err != nil {
		return false, err
	}
	if c.replicaList != nil {
		if c.replicaList.subscribe(k, r.names) {
			c.inbox.wake()
		}
		return false, nil
	}
	if k.Complete() {
		c.lastAsked = time.Now()
	}
	defer c.noteGatewayProgress()
	s := &c.subscriptions[k]
	expected := s.reply(r.nonce, r.reason)
	if expected && r.reason != "" {
		c.server.refused(c, k, r.reason)
	}
	if k == translate.LDS && !s.asked {
		c.resume(r)
	}
	if c.ingress != nil {
		defer c.noteIngressRequest(k, r, !s.asked)
	}
	if c.timer != nil { // an update may have waited for this request
		defer c.inbox.wake()
	}
	added, dropped := c.difference(k, r)
	if c.traits.OnDemand {
		added = c.noteDestinations(k, added, r)
		defer c.watchDestinations()
	}
	if len(added)+len(dropped) == 0 {
		s.asked = true
		return expected, nil
	}
	defer c.inbox.wake()
	return false, c.subscribe(k, added, dropped, r)
}

// readFirst learns from the first request what kind of stream this is.
func (c *client) readFirst(r request) (err error) {
	if asksForReplicas(r) {
		if c.replicaList, err = newReplicaList(r.node); err != nil {
			return err
		}
		c.warnOfMissingFallback(r.node)
	}
	return c.readNode(r.node)
}

// readNode reads the node, which only the first request must have.
func (c *client) readNode(node *corev3.Node) (err error) {
	version := node.GetUserAgentVersion()
	if v := node.GetUserAgentBuildVersion().GetVersion(); v != nil {
		version = fmt.Sprintf("%d.%d.%d", v.GetMajorNumber(), v.GetMinorNumber(), v.GetPatch())
	}
	c.node, c.userAgent = brief.Clip(node.GetId(), 128, ""), brief.Clip(strings.TrimSpace(node.GetUserAgentName()+" "+version), 80, "")
	c.declaredLocality = catalog.Locality{Region: brief.Clip(node.GetLocality().GetRegion(), 64, ""), Zone: brief.Clip(node.GetLocality().GetZone(), 64, "")}
	c.Signals = node.GetMetadata().GetFields()[ir.SignalsMetadataKey].GetBoolValue()
	if c.translator, err = c.chooseTranslator(node); err != nil {
		return err
	}
	c.traits = c.translator.Traits()
	c.locate()
	return nil
}

// chooseTranslator tells the kinds of clients apart.
func (c *client) chooseTranslator(node *corev3.Node) (translate.Translator, error) {
	metadata := node.GetMetadata().GetFields()
	switch {
	case metadata[eastwestxds.MetadataKey] != nil:
		return c.becomeGateway(metadata[eastwestxds.MetadataKey])
	case metadata[ingress.MetadataKey] != nil:
		return c.becomeIngress(metadata[ingress.MetadataKey])
	case metadata[sidecar.MetadataKey] != nil:
		return c.becomeSidecar(metadata[sidecar.MetadataKey])
	case metadata[ir.MetadataKey] == nil && node.GetUserAgentName() != "envoy":
		return grpc.New(c.userAgent), nil
	}
	t, err := envoy.New(metadata[ir.MetadataKey])
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "node.metadata.%s: %.300s; \"federator xds bootstrap --envoy\" writes it", ir.MetadataKey, err)
	}
	return t, nil
}

// locate finds the client's locality: by its address as DNS does, or else from its bootstrap, or
// else the replica's region. If the locality changes, the client gets new endpoints, and if its
// cluster or region changes, new routes too.
func (c *client) locate() {
	cond, before := c.server.view.Follower.Conditions(), c.Place
	if cond == c.locatedWith {
		return
	}
	c.locatedWith = cond
	_, known := cond.Reach[c.declaredLocality.Region]
	// A client is in the network of its replica, whatever its bootstrap says.
	plausible := !cond.Topology.Remote(c.declaredLocality.Region)
	switch at, network, _ := cond.Place(c.Address, c.server.Self.Cluster); {
	case network.IsValid():
		c.Place, c.placedBy = at, "address"
	case plausible && slices.Contains(cond.Localities, c.declaredLocality):
		c.Place, c.placedBy = c.declaredLocality, "bootstrap"
	case plausible && known: // zones in which nothing is resolve alike
		c.Place, c.placedBy = catalog.Locality{Region: c.declaredLocality.Region}, "bootstrap"
	default: // without the zone: it is chance which replica a client gets
		c.Place, c.placedBy = catalog.Locality{Region: c.server.Self.Region}, "replica"
	}
	if home := cond.ClusterOf(c.Address, c.server.Self.Cluster); home != c.HomeCluster || c.Place.Region != before.Region {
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
			s.held[name], s.responseDue = sentVersion{}, true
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
func (c *client) due() (out []response, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.locatedWith == nil {
		return nil, nil
	}
	if c.replicaList != nil {
		return c.replicaList.responses(c.Address.String(), c.server.regionFacts().Replicas), nil
	}
	c.locate()
	order := &sequencer{client: c, now: time.Now()}
	if c.ingress != nil {
		c.refreshIngress(order.now)
		order.switchCredentials()
		defer c.noteIngressProgress()
	}
	for _, k := range order.kinds() {
		s := &c.subscriptions[k]
		if stale := c.inbox.take(k); len(stale)+len(s.delayed)+len(s.kept) > 0 || s.responseDue {
			out = append(out, c.responses(k, stale, order)...)
		}
	}
	order.wakeAtDeadline()
	return out, c.charge(0)
}

func (c *client) responses(k translate.Kind, stale map[string]bool, order *sequencer) (out []response) {
	s := &c.subscriptions[k]
	stage := func(name string, latest *translate.Resource) *translate.Resource { return order.stage(k, name, latest) }
	var all, changed []*translate.Resource
	var removed []string
	if k.Complete() {
		all, changed, removed = s.compareAll(stage)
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
		return []response{s.respond(k, all, nil)}
	}
	slices.SortStableFunc(changed, aloneLast)
	for len(out) == 0 || len(changed) > 0 {
		n := fitting(changed)
		out = append(out, s.respond(k, changed[:n], removed))
		changed, removed = changed[n:], nil
	}
	return out
}

// warm sends the endpoints of changed clusters again. Envoy does not use such a cluster before
// they have come, even if they are the same.
func (c *client) warm(clusters []*translate.Resource) {
	s := &c.subscriptions[translate.EDS]
	for _, r := range clusters {
		if s.watched[r.Name] != nil {
			s.held[r.Name] = sentVersion{resource: s.held[r.Name].resource}
			c.inbox.note(translate.EDS, r.Name)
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
	if c.ingress != nil && c.ingress.plan != nil {
		c.server.cache.unwatch(c.ingress.plan, c.inbox)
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
