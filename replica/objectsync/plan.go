package objectsync

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/replica/v1alpha1"
)

// The limits on the stored objects of each kind. Objects that are already stored come first, and
// then the oldest.
const (
	maxPerCluster        = 2000
	maxPerNamespace      = 250
	maxBytesPerCluster   = 8 << 20
	maxBytesPerNamespace = 1 << 20
)

// stored is an object that the federation holds for this cluster.
type stored struct {
	*catalog.Object
	kind      *kind
	namespace string
	// decoded is nil for a deleted object, and for a kind that package traffic does not read.
	decoded *traffic.Object
}

// exists reports whether s is neither nil nor deleted.
func (s *stored) exists() bool { return s != nil && !s.Deleted }

// input is the state that a plan depends on.
type input struct {
	region, cluster string
	kinds           []*kind
	items           map[*kind][]*item
	// current is true for the kinds whose items are complete and current. Others are left alone.
	current map[*kind]bool
	stored  map[catalog.ObjectKey]*stored
	// objects are those of the whole federation.
	objects []*catalog.Object
	// verdicts and accessVerdicts are the catalog's, on the stored objects. They are nil on a
	// replica that writes no statuses.
	verdicts       map[traffic.Origin][]traffic.Status
	accessVerdicts map[traffic.Origin]access.Status
	// standings say which of the stored ResolutionPolicies are in effect. The map is nil where verdicts is.
	standings map[catalog.ObjectKey]catalog.PolicyStanding
	// local has the verdicts of the cluster's sidecars. Its maps are nil where verdicts is.
	local localVerdicts
	// requireProtocol returns an error that names the replicas that lack a Raft protocol.
	requireProtocol func(protocol int) error
	// unpublished reports whether a Service can be published, but is not in the catalog yet.
	unpublished func(catalog.ServiceName) bool
	// delayed says why a write has been waiting for a while, or returns "".
	delayed func(catalog.ObjectKey) string
	now     time.Time
}

// write is a change of a stored object.
type write struct {
	kind      *kind
	key       catalog.ObjectKey
	namespace string
	// old is the version that it replaces, or nil.
	old *stored
	// spec is nil for a deletion.
	spec []byte
	// blocked says what must happen before the write.
	blocked string
	// withdraws is true if the write only takes traffic away from some of a route's backends.
	withdraws bool
}

// plan is what has to be done.
type plan struct {
	writes   []write
	statuses []statusUpdate
	// resolutionPolicies counts those by the reason of their condition Ready.
	resolutionPolicies map[string]int
	// backends are the local Services that routes name.
	backends map[catalog.ServiceName]struct{}
}

// decision is what should be stored for an item.
type decision struct {
	*item
	// want is nil if the stored version, if any, must stay.
	want    []byte
	problem *problem
}

// makePlan compares the items with the stored objects.
func makePlan(in *input) plan {
	var decisions []decision
	var grantKind *kind
	for _, k := range in.kinds {
		if k.name == traffic.ReferenceGrant {
			grantKind = k
		} else {
			decisions = append(decisions, in.decide(k, in.items[k])...)
		}
	}
	refs := in.findReferences(decisions, in.items[grantKind])
	decisions = append(in.decide(grantKind, refs.neededGrants), decisions...)

	p := plan{backends: refs.backends, resolutionPolicies: map[string]int{}}
	kept := map[catalog.ObjectKey]bool{}
	for _, d := range decisions {
		kept[d.key] = kept[d.key] || d.claimed()
		if !in.current[d.kind] {
			continue
		}
		old := in.stored[d.key]
		if d.want != nil && d.kind.name == v1alpha1.KindResolutionPolicy && keepsNotInheriting(old, d.want, d.object) {
			d.want = old.Spec
		}
		d.want = in.withPrecedence(d, old)
		pending := d.want != nil && !(old.exists() && old.Version.Region == in.region && bytes.Equal(old.Spec, d.want))
		if pending {
			w := write{kind: d.kind, key: d.key, namespace: d.object.GetNamespace(), old: old, spec: d.want}
			w.blocked, w.withdraws = in.blocker(d, refs), d.withdraws(old)
			p.writes = append(p.writes, w)
		}
		if d.kind.name == v1alpha1.KindResolutionPolicy {
			in.planResolutionStatus(d, pending, &p)
		} else if status := in.statusOf(d, pending); status != nil {
			p.statuses = append(p.statuses, statusUpdate{kind: d.kind, object: d.object, status: status})
		}
	}
	p.writes = append(p.writes, in.deletions(kept)...)
	return p
}

// deletions returns the writes that delete all stored objects except the kept ones.
func (in *input) deletions(kept map[catalog.ObjectKey]bool) (writes []write) {
	for key, s := range in.stored {
		if !s.exists() || !in.current[s.kind] || kept[key] {
			continue
		}
		w := write{kind: s.kind, key: key, namespace: s.namespace, old: s}
		if s.kind.retire != nil && s.Version.Region == in.region {
			w.spec = s.kind.retire(s.Spec)
		}
		if !bytes.Equal(w.spec, s.Spec) {
			writes = append(writes, w)
		}
	}
	slices.SortFunc(writes, func(a, b write) int { return strings.Compare(a.key.String(), b.key.String()) })
	return writes
}

// usage counts stored objects.
type usage struct{ objects, bytes int }

// decide applies the limits to the items of one kind.
func (in *input) decide(k *kind, items []*item) []decision {
	isNew := func(it *item) int {
		if in.stored[it.key].exists() {
			return 0
		}
		return 1
	}
	items = slices.SortedFunc(slices.Values(items), func(a, b *item) int {
		return cmp.Or(isNew(a)-isNew(b), a.created.Compare(b.created), strings.Compare(a.key.Name, b.key.Name))
	})
	// used holds the usage of each namespace, and that of the cluster under "".
	used := map[string]usage{}
	add := func(namespace string, objects, bytes int) {
		for _, scope := range []string{"", namespace} {
			used[scope] = usage{used[scope].objects + objects, used[scope].bytes + bytes}
		}
	}
	for _, s := range in.stored { // some outlive their Kubernetes objects
		if s.kind == k && s.exists() {
			add(s.namespace, 1, len(s.Spec))
		}
	}
	decisions := make([]decision, len(items))
	for i, it := range items {
		d := decision{item: it, want: it.spec, problem: it.problem}
		objects, bytes := isNew(it), len(it.spec)
		if objects == 0 {
			bytes -= len(in.stored[it.key].Spec)
		}
		all, own := used[""], used[it.origin.Namespace]
		switch {
		case it.spec == nil:
		case objects > 0 && (all.objects >= maxPerCluster || own.objects >= maxPerNamespace),
			bytes > 0 && (all.bytes+bytes > maxBytesPerCluster || own.bytes+bytes > maxBytesPerNamespace):
			d.want, d.problem = nil, overLimit(it.kind)
			if objects == 0 && it.denyAll != nil {
				d.want = it.denyAll
				d.problem = nil
			}
		default:
			add(it.origin.Namespace, objects, bytes)
		}
		decisions[i] = d
	}
	return decisions
}

func overLimit(k *kind) *problem {
	return &problem{reasonTooMany, fmt.Sprintf("the limit for objects of kind %s is reached: %d objects or %d MiB in a namespace, and %d objects or %d MiB in a cluster; delete unused ones",
		k.name, maxPerNamespace, maxBytesPerNamespace>>20, maxPerCluster, maxBytesPerCluster>>20)}
}

// blocker says what must happen before an item is stored, or returns "".
func (in *input) blocker(d decision, refs *references) string {
	if err := in.requireProtocol(d.key.Kind.ProtocolFor(d.want)); err != nil {
		return err.Error()
	}
	return in.awaitedBackend(d, refs)
}
