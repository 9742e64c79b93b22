package replica

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/federatedbundles"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/policycheck"
	"github.com/federator/federator/signals/health"
)

// facts collects from the components of a replica what status and check report. It implements [operator.Facts].
type facts struct {
	*diagnose.Diagnostics
	r         *Replica
	servesDNS bool
}

func newFacts(r *Replica) facts {
	return facts{
		Diagnostics: &diagnose.Diagnostics{Members: r.members, Peers: r.peers, Alive: r.gossip.Alive, Features: r.features},
		r:           r,
		servesDNS:   len(r.cfg.Listen.DNS) > 0 || r.info.Replica.DNSAddress != "",
	}
}

func (f facts) Renewal() identity.RenewerState { return f.r.certs.Renewer.State() }

func (f facts) RecentCalls() []policycheck.Call { return f.r.recentCalls() }

// Certificates returns the state of the certificates of the replica and of its pods.
func (f facts) Certificates() *issuer.Snapshot {
	r := f.r
	out := &issuer.Snapshot{Renewal: f.Renewal(), CA: r.rotator.Status()}
	for _, der := range r.keys.Source.Chain() {
		if c, err := identity.ParseCertificate(der); err == nil {
			out.Chain = append(out.Chain, c)
		}
	}
	if attesting := r.admission.Attesting(); attesting != nil {
		out.AttestSince, out.AttestError = attesting()
	}
	if r.kube != nil {
		out.PodSigningSince, out.PodSigningError = r.kube.Signer.Fault()
	}
	return out
}

func (f facts) AddBrief(v *diagnose.View) {
	r := f.r
	v.DNS = f.servesDNS
	v.WaitingFor = r.ready.WaitingFor()
	if r.pod != nil {
		v.Pods = diagnose.Pods{Namespace: r.pod.Namespace, StatefulSet: r.pod.StatefulSet}
	}
}

func (f facts) AddForStatus(v *diagnose.View) {
	r := f.r
	v.CacheError = r.cache.Err()
	v.Unreached = r.unreached()
	v.LockedSecrets = map[string]error{}
	for _, secret := range v.Secrets {
		v.LockedSecrets[secret.Name] = r.keystore.Locked(secret.Name)
	}
	switch {
	case r.kube != nil:
		v.Imports = new(diagnose.Imports(r.kube.Writer.Status()))
		v.MissingRights = missingPermissions(r.kube.Rights)
	case r.pod != nil:
		v.MissingRights = missingPermissions(r.pod.Rights)
	}
}

func (f facts) AddForCheck(v *diagnose.View) {
	r := f.r
	v.ProbeFaultSince, v.ProbeFault = r.probeFault.current()
	v.Traffic = r.traffic()
	v.UnregisteredRegions = r.rotator.UnregisteredRegions()
	v.Sources = r.publisher.SourceProblems()
	v.Panics = r.panics.Current(r.members.Self, r.catalog, time.Now())
	bundles := &federatedbundles.Snapshot{}
	if r.endpoint != nil {
		bundles.EndpointFault = r.endpoint.Fault()
	}
	rotations := &rotator.Snapshot{CA: r.rotator.Status(), Fault: r.rotator.Fault(), Tainted: r.provenance.Findings()}
	rotations.Roots = r.certs.Plan().Root.Listed()
	v.Features = append(v.Features, rotations, bundles)
}

// vitals implements [health.Vitals].
type vitals struct{ r *Replica }

func (v vitals) LostRegions() []*pb.Problem { return v.r.operator.LostRegions() }

func (v vitals) OwnRegion() health.OwnRegion {
	leader, _ := v.r.region.Leader()
	answers := func(other catalog.Replica) bool { return v.r.gossip.Alive(other.Name) }
	return health.OwnRegion{Leader: leader, Answering: len(lists.Filter(v.r.members.Siblings(), answers))}
}

// missingPermissions returns the permissions that the Kubernetes API server denies to this replica. rights may be nil.
func missingPermissions(rights *kube.Rights) (out []diagnose.MissingRight) {
	if rights == nil {
		return nil
	}
	for _, d := range rights.Denied() {
		where := strings.Trim(d.Namespace+"/"+d.Name, "/")
		out = append(out, diagnose.MissingRight{Right: d.Right(), Where: where, Role: d.Role(), Since: d.Since})
	}
	return out
}

// unreached returns the replicas of the region that are unreachable at their advertised addresses. It
// combines this replica's connection tests with the results that other replicas reported for it.
func (r *Replica) unreached() (out []diagnose.Unreached) {
	add := func(replica, by, address, err string) {
		if err != "" {
			out = append(out, diagnose.Unreached{Replica: replica, By: by, Address: address, Error: err})
		}
	}
	self := r.info.Replica.Name
	for sibling, f := range r.addrs.Findings(time.Now()) { // other replicas' connections to this one
		add(self, sibling, f.GetPeerAddress(), f.GetPeerError())
		add(self, sibling, f.GetGossipAddress(), f.GetGossipError())
	}
	records := r.members.Siblings()
	for _, trial := range r.addrs.Trials.List() { // this replica's connections to the other ones
		add(trial.Replica, self, trial.Peer, trial.PeerErr)
		add(trial.Replica, self, trial.Gossip, trial.GossipErr)
		i := slices.IndexFunc(records, func(s catalog.Replica) bool { return s.Name == trial.Replica })
		if i >= 0 && records[i].PeerAddress != trial.Peer { // the region's record still has an old address
			add(trial.Replica, self, records[i].PeerAddress, "it advertises the address "+trial.Peer+" now")
		}
	}
	slices.SortFunc(out, func(a, b diagnose.Unreached) int {
		return cmp.Or(strings.Compare(a.Replica, b.Replica), strings.Compare(a.Address, b.Address), strings.Compare(a.By, b.By))
	})
	return out
}
