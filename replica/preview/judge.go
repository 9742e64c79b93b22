package preview

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/mesh/machinecatalog"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/signals/loadreport"
)

const (
	// window is how far the preview looks back.
	window = strictmtls.DefaultWindow
	// siblingTimeout lets a replica answer in time although another one of its region is down.
	siblingTimeout = 1500 * time.Millisecond
	maxClusters    = 1000
)

// Judge implements [kindspb.PreviewsServer].
func (p *Previewer) Judge(ctx context.Context, r *kindspb.JudgeRequest) (*kindspb.Preview, error) {
	if err := p.admit(ctx, r); err != nil {
		return nil, err
	}
	return p.judge(ctx, r)
}

// admit checks the caller and the size of a request. The answer names callers, which only a trusted region may learn.
func (p *Previewer) admit(ctx context.Context, r *kindspb.JudgeRequest) error {
	if peer, _ := rpc.PeerID(ctx); !p.Surveyor.Catalog.Trusts(peer.Region) {
		return status.Errorf(codes.PermissionDenied, "its region does not trust region %s", peer.Region)
	}
	if len(r.GetWrites()) > kinds.MaxObjects || len(r.GetClusters()) > maxClusters {
		return status.Errorf(codes.InvalidArgument, "expected at most %d objects and %d clusters", kinds.MaxObjects, maxClusters)
	}
	return nil
}

// localPolicies is the part of [localcatalog.Catalog] that previews the policies of a cluster's sidecars.
type localPolicies interface {
	Policies() localcatalog.Objects
	ConditionsWith(federated *catalog.Conditions, own localcatalog.Objects) *catalog.Conditions
}

// edit is a change of policies.
type edit struct {
	subject
	writes []*kindspb.Write
	// local is nil unless the replica serves pods. own has the cluster's policies after the change.
	local localPolicies
	own   localcatalog.Objects
}

func (p *Previewer) newEdit() (*edit, error) {
	directory := p.Surveyor.Directory()
	if directory == nil {
		return &edit{}, nil
	}
	local, ok := directory.(localPolicies)
	if !ok || !directory.Ready() {
		return nil, strictmtls.ErrPodsNotListed
	}
	return &edit{local: local, own: local.Policies()}, nil
}

func (p *Previewer) judge(ctx context.Context, r *kindspb.JudgeRequest) (*kindspb.Preview, error) {
	e, err := p.newEdit()
	if err != nil {
		return nil, err
	}
	e.writes = r.GetWrites()
	for _, w := range e.writes {
		one := subjectOf(w, p.Surveyor.Catalog)
		if one == (subject{}) || len(w.GetSpec()) > catalog.MaxSpec {
			return nil, status.Errorf(codes.InvalidArgument, "expected an mTLS, access or egress policy, found a %.80q", w.GetKind())
		}
		e.subject = subject{mtls: e.mtls || one.mtls, access: e.access || one.access, egress: e.egress || one.egress}
	}
	return p.judgeEdit(ctx, e)
}

func (p *Previewer) judgeEdit(ctx context.Context, e *edit) (*kindspb.Preview, error) {
	s, all := p.Surveyor, e.subject
	store := objectapi.Store{Self: s.Members.Self, Catalog: s.Catalog, Now: time.Now}
	next, err := store.CatalogWith(e.writes)
	if err != nil {
		return nil, err
	}
	running := sync.OnceValue(func() serverport.Running {
		ctx, cancel := context.WithTimeout(ctx, siblingTimeout)
		defer cancel()
		return feature.KnownXDSServers(p.XDSClients(ctx))
	})
	j := &judge{self: s.Members.Self, directory: s.Directory(), out: &kindspb.Preview{}}
	j.before = p.newState(s.Catalog, running)
	j.after = p.newState(next, running)
	if j.directory != nil {
		j.before.local = j.directory.Conditions()
		j.after.local = e.local.ConditionsWith(j.after.Conditions, e.own)
		j.egressPolicies = e.own.EgressPolicies
	}
	// No policy of these kinds applies to an egress gateway. The calls to the external services behind it are judged by themselves.
	tunnels := map[catalog.ServiceName]bool{}
	for _, g := range gateway.InEffect(s.Catalog.Objects(gateway.StoredAs, gateway.CopiedAs), j.before.Conditions.ClusterRegion) {
		tunnels[g.Service] = true
	}
	j.before.Services = slices.DeleteFunc(slices.Clone(j.before.Services), func(s *catalog.Service) bool { return tunnels[s.Name] })
	calls, covered, dropped := s.Load.Calls(window)
	for _, c := range calls {
		switch {
		case ctx.Err() != nil:
			return nil, status.FromContextError(ctx.Err()).Err()
		case c.Kind == loadreport.External && all.egress:
			j.judgeExternal(c)
		case c.Kind != loadreport.External && !tunnels[c.Service] && (all.mtls || all.access):
			j.judgeCall(c)
		}
	}
	if all.mtls || all.access {
		j.judgePlaintext(s)
		j.examineServices()
	}
	j.addUnknowns(all, covered, dropped)
	condense(j.out)
	return j.out, nil
}

// judge compares the verdicts on the calls that one replica knows.
type judge struct {
	self catalog.Replica
	// directory is nil unless the replica serves pods.
	directory     sidecar.Directory
	before, after *state
	// egressPolicies are those of the cluster after the change.
	egressPolicies map[string][]*egress.Object
	out            *kindspb.Preview
}

// state has the policies before or after the writes.
type state struct {
	serverport.Federation
	catalog *catalog.Catalog
	// local are the conditions of the cluster's pods, or nil.
	local    *catalog.Conditions
	machines *machinecatalog.Catalog
	egress   egress.Defaults
	ports    map[portKey]*compiledPort
}

func (p *Previewer) newState(c *catalog.Catalog, running func() serverport.Running) *state {
	cond := c.Conditions()
	return &state{
		Federation: serverport.Federation{
			Services:    c.Services(),
			Conditions:  cond,
			TrustDomain: p.TrustDomain,
			Region:      cond.Region,
			Running:     running,
		},
		catalog:  c,
		machines: machinecatalog.New(c),
		egress:   egress.NewDefaults(cond.Defaults),
		ports:    map[portKey]*compiledPort{},
	}
}

// refuse lists a call. condition is empty if the call is certainly refused.
func (j *judge) refuse(c loadreport.Call, service, reason, condition string) {
	caller := c.Caller
	if path, own := strings.CutPrefix(caller, "spiffe://"+j.before.TrustDomain+"/ns/"); own {
		caller = strings.Replace(path, "/sa/", "/", 1)
	}
	refused := &kindspb.RefusedCall{
		Caller:    caller,
		Region:    j.self.Region,
		Service:   service,
		Cluster:   c.Cluster,
		PerSecond: c.Requests,
		Unit:      "requests",
		Reason:    reason,
		Condition: condition,
	}
	if c.Requests == 0 {
		refused.PerSecond = c.Connections
		refused.Unit = "connections"
	}
	j.out.Calls = append(j.out.Calls, refused)
}

// judgeExternal judges the calls to an external service. Their reports do not say whether the caller is a pod or a machine.
func (j *judge) judgeExternal(c loadreport.Call) {
	namespace := c.Service.Namespace
	c.Cluster = ""
	compare := func(before, after *sidecar.EgressRules, condition string) {
		if after.AllowsService(c.Service.Name) || reflect.DeepEqual(before, after) {
			return
		}
		if slices.ContainsFunc(after.Allow, func(e sidecar.EgressException) bool { return e.Network.Bits() == 0 }) {
			condition = "unless a rule for all addresses has its port"
		}
		var policies []string
		for _, name := range after.Policies {
			policies = append(policies, sidecar.EgressPolicyRef(namespace, name))
		}
		j.refuse(c, c.Service.String()+"(external)", "it is not allowed by "+strings.Join(policies, " and "), condition)
	}
	onMachine := func(s *state) *sidecar.EgressRules {
		return s.machines.Machine(&sidecar.Machine{}, namespace, "").Egress(namespace).Enforced
	}
	if j.directory == nil {
		compare(onMachine(j.before), onMachine(j.after), "")
		return
	}
	own, _ := egress.Combine(j.egressPolicies[namespace])
	compare(j.directory.Egress(namespace).Enforced, j.after.egress.Apply(own, j.self.Region, namespace).Enforced, "")
	compare(onMachine(j.before), onMachine(j.after), "if the caller runs on a machine")
}

// addUnknowns says what the reports of calls lack.
func (j *judge) addUnknowns(s subject, covered time.Duration, dropped bool) {
	add := func(format string, args ...any) { j.out.Unknown = append(j.out.Unknown, fmt.Sprintf(format, args...)) }
	if s.mtls || s.access {
		add("calls between sidecars to a pod's or an endpoint's own address, and calls from outside the mesh to a port without a service")
	}
	if s.access {
		add("the methods and paths of requests; to see those that a rule would deny, apply it with dryRun: true")
	}
	if s.egress {
		add("calls to outside addresses without an ExternalService; to see those, apply the egress rules with dryRun: true")
	}
	add("calls that are rarer than once in %s, or that reach these servers only after a failover", window)
	if covered < window-time.Minute {
		// Whole minutes, so that replicas which started together share one line.
		add("a replica in region %s has the calls of less than %d min, because it has just started", j.self.Region, covered/time.Minute+1)
	}
	if dropped {
		add("region %s has dropped reports of calls at a limit; see federator top", j.self.Region)
	}
}
