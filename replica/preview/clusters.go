package preview

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/defaults"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/mesh/localcatalog"
)

// This file predicts what the replicas of a cluster do when kubectl changes a policy there. They give it to their own sidecars,
// and submit a copy to the federation. See package objectsync.

// clusterKinds are the policies that can refuse calls, by the kind under which an operator's object is stored.
var clusterKinds = map[string]traffic.Kind{
	string(catalog.KindAccessPolicy):     access.AccessPolicy,
	string(catalog.KindMTLS):             access.MTLSPolicy,
	egress.Kind.StoredAs():               egress.Kind,
	defaults.NamespacePolicy.StoredAs():  defaults.NamespacePolicy,
	defaults.FederationPolicy.StoredAs(): defaults.FederationPolicy,
}

// copiedAs returns the kind of a cluster's copies. No object has that of an EgressPolicy, which stays in its cluster.
func copiedAs(kind traffic.Kind) catalog.ObjectKind {
	if kind == access.MTLSPolicy {
		return catalog.KindClusterMTLS
	}
	return catalog.ObjectKind(kind.StoredFromClusterAs())
}

// JudgeInClusters implements [kindspb.PreviewsServer].
func (p *Previewer) JudgeInClusters(ctx context.Context, r *kindspb.JudgeRequest) (*kindspb.Preview, error) {
	if err := p.admit(ctx, r); err != nil {
		return nil, err
	}
	return p.judgeInClusters(ctx, r)
}

func (p *Previewer) judgeInClusters(ctx context.Context, r *kindspb.JudgeRequest) (*kindspb.Preview, error) {
	e, err := p.newEdit()
	if err != nil {
		return nil, err
	}
	known := p.Surveyor.Catalog.Conditions().ClusterRegion
	for _, w := range r.GetWrites() {
		kind, ok := clusterKinds[w.GetKind()]
		if !ok || len(w.GetSpec()) > catalog.MaxSpec {
			return nil, status.Errorf(codes.InvalidArgument, "expected an mTLS, access or egress policy, found a %.80q", w.GetKind())
		}
		origin := traffic.Origin{Kind: kind, Name: w.GetName()}
		if kind != defaults.FederationPolicy {
			origin.Namespace, origin.Name, _ = strings.Cut(w.GetName(), "/")
		}
		for _, origin.Cluster = range slices.Sorted(maps.Keys(known)) {
			if slices.Contains(r.GetClusters(), origin.Cluster) || len(r.GetClusters()) == 0 && p.exists(e, origin) {
				p.change(e, origin, w.GetSpec())
			}
		}
	}
	if e.subject == (subject{}) {
		return &kindspb.Preview{}, nil
	}
	return p.judgeEdit(ctx, e)
}

func keyOf(o traffic.Origin) catalog.ObjectKey {
	return catalog.ObjectKey{Kind: copiedAs(o.Kind), Name: o.Cluster + "/" + o.Path()}
}

// exists reports whether this replica knows a Kubernetes object.
func (p *Previewer) exists(e *edit, o traffic.Origin) bool {
	if stored := p.Surveyor.Catalog.Object(keyOf(o)); stored != nil && !stored.Deleted {
		return true
	}
	if o.Cluster != p.Surveyor.Members.Self.Cluster {
		return false
	}
	switch o.Kind {
	case access.MTLSPolicy:
		_, found := e.own.MTLS[catalog.ServiceName{Namespace: o.Namespace, Name: o.Name}]
		return found
	case egress.Kind:
		return slices.ContainsFunc(e.own.EgressPolicies[o.Namespace], func(policy *egress.Object) bool { return policy.Name() == o.Name })
	}
	return slices.ContainsFunc(e.own.Access, func(policy *access.Object) bool { return policy.Origin == o })
}

// change adds a new version of a Kubernetes object to an edit. spec is empty for a deletion.
func (p *Previewer) change(e *edit, o traffic.Origin, spec json.RawMessage) {
	e.mtls = e.mtls || o.Kind != access.AccessPolicy && o.Kind != egress.Kind
	e.access = e.access || o.Kind == access.AccessPolicy || o.Kind == defaults.FederationPolicy
	e.egress = e.egress || o.Kind == egress.Kind || o.Kind == defaults.FederationPolicy
	key := keyOf(o)
	stored := &kindspb.Write{Kind: string(key.Kind), Name: key.Name}
	switch {
	case o.Kind == egress.Kind:
	case len(spec) == 0 && o.Kind == access.MTLSPolicy: // the federation keeps the requirement until an admin lifts it
	case o.Kind == access.MTLSPolicy:
		var before traffic.FromCluster[access.StoredMTLS]
		if old := p.Surveyor.Catalog.Object(key); old != nil {
			_ = json.Unmarshal(old.Spec, &before) // a deleted one has no spec
		}
		service := catalog.ServiceName{Namespace: o.Namespace, Name: o.Name}
		stored.Spec = asCopy(p.Surveyor.Catalog.PrepareMTLS(service, readMTLS(spec), before.Spec, p.TrustDomain))
		e.writes = append(e.writes, stored)
	default:
		if len(spec) > 0 {
			stored.Spec = asCopy(spec)
		}
		e.writes = append(e.writes, stored)
	}
	if e.local != nil && o.Cluster == p.Surveyor.Members.Self.Cluster {
		changeOwn(&e.own, o, spec)
	}
}

// changeOwn replaces or deletes one of the policies of the cluster's sidecars.
func changeOwn(own *localcatalog.Objects, o traffic.Origin, spec json.RawMessage) {
	switch o.Kind {
	case access.AccessPolicy:
		own.Access = slices.DeleteFunc(own.Access, func(policy *access.Object) bool { return policy.Origin == o })
		if len(spec) > 0 {
			own.Access = append(own.Access, access.Decode(o, asCopy(spec)))
		}
	case access.MTLSPolicy:
		service := catalog.ServiceName{Namespace: o.Namespace, Name: o.Name}
		delete(own.MTLS, service)
		if len(spec) > 0 {
			own.MTLS[service] = readMTLS(spec)
		}
	case egress.Kind:
		policies := slices.DeleteFunc(slices.Clone(own.EgressPolicies[o.Namespace]), func(policy *egress.Object) bool { return policy.Name() == o.Name })
		if len(spec) > 0 {
			policies = append(policies, egress.Decode(o.Name, spec))
		}
		own.EgressPolicies[o.Namespace] = policies
	}
}

func asCopy[T any](spec T) []byte {
	data, _ := json.Marshal(traffic.FromCluster[T]{Spec: spec}) // malformed JSON gives no data, which is a deletion
	return data
}

func readMTLS(spec []byte) (policy access.MTLS) {
	_ = json.Unmarshal(spec, &policy) // the asking replica has validated it
	return policy
}
