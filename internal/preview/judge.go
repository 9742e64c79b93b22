package preview

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/egress"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/kinds"
	"github.com/federator/federator/internal/kinds/kindspb"
	"github.com/federator/federator/internal/kinds/objectapi"
	"github.com/federator/federator/internal/machine/machinecatalog"
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/serverport"
	"github.com/federator/federator/internal/sidecar"
	"github.com/federator/federator/internal/sidecar/localcatalog"
	"github.com/federator/federator/internal/sidecar/strictmtls"
	"github.com/federator/federator/internal/signals/loadreport"
	"github.com/federator/federator/peering/rpc"
)

const (
	// window is how far the preview looks back.
	window = strictmtls.DefaultWindow
	// siblingTimeout lets a replica answer in time although another one of its region is down.
	siblingTimeout = 1500 * time.Millisecond
)

// Judge implements [kindspb.PreviewsServer]. The answer names callers, which only a trusted region may learn.
func (p *Previewer) Judge(ctx context.Context, r *kindspb.JudgeRequest) (*kindspb.Preview, error) {
	if peer, _ := rpc.PeerID(ctx); !p.Surveyor.Catalog.Trusts(peer.Region) {
		return nil, status.Errorf(codes.PermissionDenied, "its region does not trust region %s", peer.Region)
	}
	if len(r.GetWrites()) > kinds.MaxObjects {
		return nil, status.Errorf(codes.InvalidArgument, "expected at most %d objects, found %d", kinds.MaxObjects, len(r.GetWrites()))
	}
	return p.judge(ctx, r)
}

func (p *Previewer) judge(ctx context.Context, r *kindspb.JudgeRequest) (*kindspb.Preview, error) {
	s := p.Surveyor
	if s.Cluster != nil && !s.Cluster.Directory.Ready() {
		return nil, strictmtls.ErrPodsNotListed
	}
	var all subject
	for _, w := range r.GetWrites() {
		one := subjectOf(w, s.Catalog)
		if one == (subject{}) || len(w.GetSpec()) > catalog.MaxSpec {
			return nil, status.Errorf(codes.InvalidArgument, "expected an mTLS, access or egress policy, found a %.80q", w.GetKind())
		}
		all = subject{mtls: all.mtls || one.mtls, access: all.access || one.access, egress: all.egress || one.egress}
	}
	store := objectapi.Store{Self: s.Members.Self, Catalog: s.Catalog, Now: time.Now}
	next, err := store.CatalogWith(r.GetWrites())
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
		j.after.local = localAfter(j.before.local, j.after.Conditions, j.self.Cluster)
	}
	calls, covered, dropped := s.Load.Calls(window)
	for _, c := range calls {
		switch {
		case ctx.Err() != nil:
			return nil, status.FromContextError(ctx.Err()).Err()
		case c.Kind == loadreport.External && all.egress:
			j.judgeExternal(c)
		case c.Kind != loadreport.External && (all.mtls || all.access):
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
	out           *kindspb.Preview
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

// localAfter returns the conditions of a cluster's pods with the policies of the federation replaced. The cluster's own stay.
func localAfter(local, federation *catalog.Conditions, cluster string) *catalog.Conditions {
	next := *local
	next.Defaults = federation.Defaults
	next.MTLS = map[string]*catalog.MTLS{}
	maps.Copy(next.MTLS, federation.MTLS)
	objects := federation.Defaults.Access()
	for _, o := range federation.Access.All() {
		if o.Cluster == "" {
			objects = append(objects, o)
		}
	}
	for _, o := range local.Access.All() {
		if o.Cluster != cluster {
			continue
		}
		objects = append(objects, o)
		if o.MTLS != nil && o.MTLS.Required {
			next.MTLS[o.Path()] = localcatalog.AlsoRequiring(next.MTLS[o.Path()], o.MTLS.Ports)
		}
	}
	next.Access = access.NewSet(objects)
	return &next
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
	now := j.directory.Egress(namespace)
	own := now
	if now.WithoutDefaults != nil {
		own = *now.WithoutDefaults
	}
	compare(now.Enforced, j.after.egress.Apply(own, j.self.Region, namespace).Enforced, "")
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
		add("replica %s in region %s has the calls of only the last %s, because it started then",
			j.self.Name, j.self.Region, covered.Round(time.Second))
	}
	if dropped {
		add("region %s has dropped reports of calls at a limit; see federator top", j.self.Region)
	}
}
