package xds

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/ingressxds"
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/xds/ir"
	"github.com/federator/federator/internal/xds/translate"
)

// All resources of an ingress gateway, except its endpoints, are parts of one plan. A cache entry of its own builds
// the plan at the start of a round, so the responses of a round never mix two versions of a Gateway.

// planName names that entry. Its kind is LDS, whose changes are not looked up by name.
const planName = "plan"

// An ingress gateway gets a rejected listener or secret again, after ever longer pauses. The port may have become
// free, or the file may exist by then.
const firstResendPause, longestResendPause = time.Second, 30 * time.Second

// ingressRole is the state of a stream of an ingress gateway.
type ingressRole struct {
	Ingress
	*ingressxds.Translator
	plan *entry
	// unloaded are the secrets that it has not accepted on an earlier stream.
	unloaded    []string
	resendAt    time.Time // zero if nothing is rejected
	resendPause time.Duration
	credentials credentialSwitch
}

// becomeIngress gives a stream the role of a Gateway's Envoy, if its identity is that of the Gateway.
func (c *client) becomeIngress(metadata *structpb.Value) (translate.Translator, error) {
	s := c.server
	node, err := ingressxds.ParseNode(metadata)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument,
			"node.metadata.%s: %.300s; \"federator ingress bootstrap NAMESPACE/GATEWAY --ip IP\" writes it", ingress.MetadataKey, err)
	}
	_, namespace := ir.WorkloadName(c.Identity)
	name, account := traffic.Name{Namespace: namespace, Name: node.Gateway}, ingress.Account(node.Gateway)
	switch want := identity.WorkloadID(s.TrustDomain, namespace, account).String(); {
	case c.Identity != want:
		return nil, status.Errorf(codes.PermissionDenied,
			"the Envoys of Gateway %s must have the identity %s, but this one has %s; issue its certificate with \"federator svid issue %s/%s\"",
			name, want, c.Identity, namespace, account)
	case c.issuer != s.Self.Region: // the same account in another region must not get this region's keys
		return nil, status.Errorf(codes.PermissionDenied,
			"the Envoys of Gateway %s need a certificate from region %s, but this one is from %q; connect it to the replicas of its own region",
			name, s.Self.Region, c.issuer)
	case s.Ingress == nil:
		return nil, status.Errorf(codes.FailedPrecondition, "replica %s does not serve ingress gateways", s.Self.Name)
	case !s.Ingress.Ready():
		return nil, status.Errorf(codes.Unavailable, "replica %s has not read its Gateways and their Secrets yet", s.Self.Name)
	case s.Local != nil && !s.Local.Ready():
		return nil, status.Errorf(codes.Unavailable, "replica %s has not listed the Services of its cluster yet", s.Self.Name)
	}
	c.ingress = &ingressRole{
		Ingress:    Ingress{Gateway: name, Identity: c.Identity, Node: *node, Zone: c.declaredLocality.Zone},
		Translator: ingressxds.New(s.gateways, name, node),
	}
	return c.ingress.Translator, nil
}

func ingressTopics(changes ingress.Changes) map[ir.Topic]bool {
	topics := map[ir.Topic]bool{}
	for _, name := range changes.Gateways {
		topics[ir.IngressTopic(name)] = true
	}
	for _, name := range changes.KeyPairs {
		topics[ir.KeyPairTopic(name)] = true
	}
	return topics
}

// noteIngressRequest is called after each request. first is true for the first one of its kind.
func (c *client) noteIngressRequest(k translate.Kind, r request, first bool) {
	if first && k == translate.CDS && r.versions[ir.ReadyCluster] != "" { // it must stay ready
		c.markIngressConfigured()
	}
	if first && k == translate.SDS && c.Configured {
		c.ingress.unloaded = slices.DeleteFunc(slices.Clone(r.names), func(name string) bool { return r.versions[name] != "" })
	}
	c.inbox.wake() // most updates wait for a reply
}

// refreshIngress builds the plan if it is stale, and then marks its resources as stale.
func (c *client) refreshIngress(now time.Time) {
	role := c.ingress
	if builder := role.Planner(c.Client); role.plan == nil || role.plan.builder != builder {
		if role.plan != nil {
			c.server.cache.unwatch(role.plan, c.inbox)
		}
		role.plan = c.server.cache.watch(translate.LDS, planName, builder, c.inbox)
	}
	c.resendRejected(now)
	before := role.Plan()
	if !before.Expires.IsZero() && !now.Before(before.Expires) {
		role.plan.fresh.Store(false)
	}
	role.plan.get()
	for k := range translate.Kinds {
		if k == translate.EDS || role.Plan() == before {
			continue
		}
		for name, e := range c.subscriptions[k].watched {
			e.fresh.Store(false)
			c.inbox.note(k, name)
		}
	}
}

func (c *client) resendRejected(now time.Time) {
	role, listeners, secrets := c.ingress, &c.subscriptions[translate.LDS], &c.subscriptions[translate.SDS]
	switch {
	case len(listeners.refused)+len(secrets.refused)+len(role.unloaded) == 0:
		role.resendAt = time.Time{}
		if !listeners.unanswered() && !secrets.unanswered() {
			role.resendPause = 0
		}
	case role.resendAt.IsZero():
		role.resendPause = min(max(2*role.resendPause, firstResendPause), longestResendPause)
		role.resendAt = now.Add(role.resendPause)
	case !now.Before(role.resendAt):
		for name := range listeners.refused {
			listeners.held[name] = sentVersion{resource: listeners.held[name].resource}
		}
		role.ReloadFiles(slices.AppendSeq(role.unloaded, maps.Keys(secrets.refused)))
		role.plan.fresh.Store(false)
		role.resendAt, role.unloaded = time.Time{}, nil
	}
}

// deadline returns when the stream has something to do although nothing has changed, or zero.
func (role *ingressRole) deadline() time.Time {
	expires := role.Plan().Expires
	if expires.IsZero() || !role.resendAt.IsZero() && role.resendAt.Before(expires) {
		return role.resendAt
	}
	return expires
}

// noteIngressProgress adds [ir.ReadyCluster] once the gateway has accepted everything else. A later rejection does
// not take it out of service, because all Envoys of a Gateway might reject the same update.
func (c *client) noteIngressProgress() {
	if c.Configured || !c.ingress.Plan().Exists || c.subscriptions[translate.LDS].sent == 0 {
		return
	}
	for k := range translate.Kinds {
		s := &c.subscriptions[k]
		if len(s.delayed) > 0 || s.responseDue {
			return
		}
		for name, have := range s.held {
			rejected := s.refused[name] != "" && k != translate.CDS && k != translate.EDS // these fail only their own requests
			if have.resource != nil && (!s.repliedTo(name) || rejected && !have.resource.Alone) {
				return
			}
		}
	}
	c.markIngressConfigured()
	c.inbox.wake()
}

func (c *client) markIngressConfigured() {
	if c.closed {
		return
	}
	c.Configured = true
	c.watchAgain(translate.CDS)
	c.listed.Store(&c.ingress.Ingress)
	c.server.ingressEvents.wake()
}
