package xdsserver

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/ingressxds"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// All resources of an ingress gateway, except its endpoints, are parts of one plan. A cache entry of its own builds
// the plan at the start of a round, so the responses of a round never mix two versions of a Gateway.

// planName names that entry. Its kind is LDS, whose changes are not looked up by name.
const planName = "plan"

// An ingress gateway gets a rejected listener or secret again, after ever longer pauses. The port may have become
// free, or the file may exist by then.
const firstResendPause, longestResendPause = time.Second, 30 * time.Second

// ingressRole is that of an Envoy of a Gateway.
type ingressRole struct {
	basicRole
	envoy   ingress.Envoy
	planner *ingressxds.Translator
	plan    *entry
	// unloaded are the secrets that it has not accepted on an earlier stream.
	unloaded    []string
	resendAt    time.Time // zero if nothing is rejected
	resendPause time.Duration
	credentials credentialSwitch
	// waitingStreams is true if a TLSRoute or a TCPRoute lacks a cluster. Each round computes it on first use.
	waitingStreams *bool
}

// becomeIngress gives a stream the role of a Gateway's Envoy, if its identity is that of the Gateway.
func (c *client) becomeIngress(metadata *structpb.Value) (role, translate.Translator, error) {
	s := c.server
	node, err := ingressxds.ParseNode(metadata)
	if err != nil {
		return nil, nil, status.Errorf(codes.InvalidArgument,
			"node.metadata.%s: %.300s; \"federator ingress bootstrap NAMESPACE/GATEWAY --ip IP\" writes it", ingress.MetadataKey, err)
	}
	_, namespace := ir.WorkloadName(c.Identity)
	name := traffic.Name{Namespace: namespace, Name: node.Gateway}
	account := ingress.Account(node.Gateway)
	switch want := identity.WorkloadID(s.TrustDomain, namespace, account).String(); {
	case c.Identity != want:
		return nil, nil, status.Errorf(codes.PermissionDenied,
			"the Envoys of Gateway %s must have the identity %s, but this one has %s; issue its certificate with \"federator svid issue %s/%s\"",
			name, want, c.Identity, namespace, account)
	case c.issuer != s.Self.Region: // the same account in another region must not get this region's keys
		return nil, nil, status.Errorf(codes.PermissionDenied,
			"the Envoys of Gateway %s need a certificate from region %s, but this one is from %q; connect it to the replicas of its own region",
			name, s.Self.Region, c.issuer)
	case s.Ingress == nil:
		return nil, nil, status.Errorf(codes.FailedPrecondition, "replica %s does not serve ingress gateways", s.Self.Name)
	case !s.Ingress.Ready():
		return nil, nil, status.Errorf(codes.Unavailable, "replica %s has not read its Gateways and their Secrets yet", s.Self.Name)
	case s.Local != nil && !s.Local.Ready():
		return nil, nil, status.Errorf(codes.Unavailable, "replica %s has not listed the Services of its cluster yet", s.Self.Name)
	}
	role := &ingressRole{
		basicRole: basicRole{c},
		envoy:     ingress.Envoy{Gateway: name, Identity: c.Identity, Node: *node, Zone: c.declaredLocality.Zone},
		planner:   ingressxds.New(s.gateways, name, node),
	}
	c.ingress.Store(role)
	return role, role.planner, nil
}

func (*ingressRole) serves(translate.Kind) bool { return true }

func (c *ingressRole) handle(k translate.Kind, r request) (routine bool, err error) {
	defer c.noteRequest(k, r, !c.subscriptions[k].asked)
	return c.basicRole.handle(k, r)
}

func (c *ingressRole) due() ([]response, error) {
	order := c.newRound()
	c.waitingStreams = nil
	c.refreshPlan(order.now)
	ingressOrder{order, c}.switchCredentials()
	defer c.noteProgress()
	kinds := []translate.Kind{translate.SDS, translate.CDS, translate.EDS, translate.ECDS, translate.SRDS, translate.RDS, translate.LDS}
	return c.finishRound(order, kinds)
}

func (c *ingressRole) describe(out *pb.XDSClient) {
	c.describeTargets(out, nil)
	c.describeLoadReports(out)
	out.Role = "ingress"
}

func (c *ingressRole) close() {
	if c.plan != nil {
		c.server.cache.unwatch(c.plan, c.inbox)
	}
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

// noteRequest is called after each request. first is true for the first one of its kind.
func (c *ingressRole) noteRequest(k translate.Kind, r request, first bool) {
	if first && k == translate.CDS && r.versions[ir.ReadyCluster] != "" { // it must stay ready
		c.markConfigured()
	}
	if first && k == translate.SDS && c.Configured {
		c.unloaded = slices.DeleteFunc(slices.Clone(r.names), func(name string) bool { return r.versions[name] != "" })
	}
	c.inbox.wake() // most updates wait for a reply
}

// refreshPlan builds the plan if it is stale, and then marks its resources as stale.
func (c *ingressRole) refreshPlan(now time.Time) {
	if builder := c.planner.Planner(c.Client); c.plan == nil || c.plan.builder != builder {
		if c.plan != nil {
			c.server.cache.unwatch(c.plan, c.inbox)
		}
		c.plan = c.server.cache.watch(translate.LDS, planName, builder, c.inbox)
	}
	c.resendRejected(now)
	before := c.planner.Plan()
	if !before.Expires.IsZero() && !now.Before(before.Expires) {
		c.plan.fresh.Store(false)
	}
	c.plan.get()
	c.runtime.setCountsOnce(c.planner.Plan().CountsOnce)
	for k := range translate.Kinds {
		if k == translate.EDS || c.planner.Plan() == before {
			continue
		}
		for name, e := range c.subscriptions[k].watched {
			e.fresh.Store(false)
			c.inbox.note(k, name)
		}
	}
}

func (c *ingressRole) resendRejected(now time.Time) {
	listeners := &c.subscriptions[translate.LDS]
	secrets := &c.subscriptions[translate.SDS]
	switch {
	case len(listeners.refused)+len(secrets.refused)+len(c.unloaded) == 0:
		c.resendAt = time.Time{}
		if !listeners.unanswered() && !secrets.unanswered() {
			c.resendPause = 0
		}
	case c.resendAt.IsZero():
		c.resendPause = min(max(2*c.resendPause, firstResendPause), longestResendPause)
		c.resendAt = now.Add(c.resendPause)
	case !now.Before(c.resendAt):
		for name := range listeners.refused {
			listeners.held[name] = sentVersion{resource: listeners.held[name].resource}
		}
		c.planner.ReloadFiles(slices.AppendSeq(c.unloaded, maps.Keys(secrets.refused)))
		c.plan.fresh.Store(false)
		c.resendAt = time.Time{}
		c.unloaded = nil
	}
}

func (c *ingressRole) deadline() time.Time {
	expires := c.planner.Plan().Expires
	if expires.IsZero() || !c.resendAt.IsZero() && c.resendAt.Before(expires) {
		return c.resendAt
	}
	return expires
}

// noteProgress adds [ir.ReadyCluster] once the gateway has accepted everything else. A later rejection does
// not take it out of service, because all Envoys of a Gateway might reject the same update.
func (c *ingressRole) noteProgress() {
	if c.Configured || !c.planner.Plan().Exists || c.subscriptions[translate.LDS].sent == 0 {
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
	c.markConfigured()
	c.inbox.wake()
}

func (c *ingressRole) markConfigured() {
	if c.closed {
		return
	}
	c.Configured = true
	c.watchAgain(translate.CDS)
}
