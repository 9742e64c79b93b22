package ingressxds

import (
	"net/netip"
	"time"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// Plan has the resources of an Envoy at one moment, except its endpoints. They are never changed.
type Plan struct {
	// Exists is false if the directory has no such Gateway.
	Exists bool
	// CountsOnce is true if the Envoy should get [ir.CountOnceKey].
	CountsOnce bool
	// Expires is when the fault of a rule's policy ends, or zero.
	Expires time.Time

	resources [translate.Kinds]map[string]*translate.Resource
	// The next plan takes these over, and updates what has changed.
	backends map[ingress.BackendPort]*backend
	ports    map[uint16]*portRoutes
}

// item is a resource with its kind.
type item struct {
	kind translate.Kind
	*translate.Resource
}

func (p *Plan) add(items ...item) {
	for _, one := range items {
		p.resources[one.kind][one.Name] = one.Resource
	}
}

// planner builds the plan of a translator.
type planner struct {
	translator *Translator
	zone       string
	observer   envoy.Observer
}

func (p planner) Topics() []ir.Topic {
	return []ir.Topic{ir.IngressTopic(p.translator.name), {Aspect: ir.AnyLocal}}
}

// build is the state while one plan is made.
type build struct {
	planner
	*Plan
	previous *Plan
	view     *ir.View
	memo     *translate.Memo
	now      time.Time
	gateway  *ingress.Gateway
	node     *ingress.Node
	// current has the backends that this build has looked up.
	current map[ingress.BackendPort]*backend
	// outdated is true if a backend of the previous plan has changed, or a part of it has expired.
	outdated bool
	// rules are those that this build has translated. The rules of a wildcard belong to many hosts.
	rules map[ruleKey]*part
}

func (p planner) Build(v *ir.View, m *translate.Memo) []*translate.Resource {
	t := p.translator
	t.plan = translate.Remember(m, func(previous *Plan) *Plan {
		if previous == nil {
			previous = &Plan{}
		}
		b := &build{
			planner: p, Plan: newPlan(previous), previous: previous, view: v, memo: m, now: time.Now(),
			gateway: t.directory.Gateway(t.name), node: t.node, rules: map[ruleKey]*part{},
			current: make(map[ingress.BackendPort]*backend, len(previous.backends)),
		}
		b.addGateway()
		return b.Plan
	})
	return nil
}

// newPlan returns an empty plan with room for as much as another one has.
func newPlan(like *Plan) *Plan {
	p := &Plan{
		backends: make(map[ingress.BackendPort]*backend, len(like.backends)),
		ports:    map[uint16]*portRoutes{},
	}
	for k := range translate.Kinds {
		p.resources[k] = make(map[string]*translate.Resource, len(like.resources[k]))
	}
	return p
}

func (b *build) addGateway() {
	b.add(item{translate.LDS, b.tablesListener()})
	if b.gateway == nil {
		return
	}
	b.Exists = true
	b.CountsOnce = b.observer.Signals && b.gateway.HasFewRules()
	b.outdated = !b.previous.Expires.IsZero() && !b.now.Before(b.previous.Expires)
	for key, to := range b.previous.backends {
		b.outdated = b.backend(key) != to || b.outdated
	}
	for _, port := range b.gateway.Ports {
		if port.Number != b.node.StatusPort {
			b.addPort(port)
		}
	}
	for name, config := range edgefilters.Extensions(b.gateway) {
		r := translate.Encode(name, translate.Extension(name, config))
		b.add(item{translate.ECDS, r})
	}
	for _, c := range edgefilters.Clusters(b.gateway, b.systemRoots(), netip.AddrPortFrom(b.node.Address, b.node.StatusPort)) {
		r := encodeCluster(c)
		r.Alone = true // the file of the system's CAs may be missing
		b.add(item{translate.CDS, r})
	}
}
