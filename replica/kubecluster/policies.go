package kubecluster

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/replica/intents"
)

// openIntents prepares the controller that copies the cluster's ResolutionPolicies and Drills to the federation.
func (k *Cluster) openIntents() (*intents.Registrar, error) {
	return intents.New(intents.Config{
		Kube: k.API, Link: k.API, Cluster: k.self.Cluster, Region: k.self.Region,
		Catalog: k.Catalog, Federation: Intents{k.Region, k.Members, k.Drills, k.Catalog}, Leading: k.Writer.Leading,
		Tell:   func(on *corev1.ObjectReference, n intents.Notice) { k.Writer.Tell(on, n.Warning, n.Reason, n.Message) },
		Logger: k.Log.WithGroup("kube"), Metrics: k.Metrics,
	})
}

// runIntents runs that controller while this replica holds the Lease.
func (k *Cluster) runIntents(ctx context.Context) error {
	for !k.Loaded() { // without the local region's state, a drill could start twice
		if !wait.For(ctx, 100*time.Millisecond) {
			return nil
		}
	}
	return k.intents.Run(ctx)
}

// Intents writes the policies and drills of the local cluster's users to the region's Raft log.
type Intents struct {
	Region  *consensus.Region
	Members *membership.Members
	Runner  *drillrun.Runner
	Catalog *catalog.Catalog
}

// Policies returns the newest version of each cluster policy, from the catalog or from Raft, since either may be ahead.
func (i Intents) Policies() []*catalog.Object {
	newest := map[catalog.ObjectKey]*catalog.Object{}
	keep := func(list []*catalog.Object) {
		for _, o := range list {
			if have := newest[o.ObjectKey]; o.Kind == catalog.KindClusterPolicy && (have == nil || o.Version.Compare(have.Version) > 0) {
				newest[o.ObjectKey] = o
			}
		}
	}
	keep(i.Catalog.Objects())
	i.Region.Read(func(s *state.State) { keep(s.Objects()) })
	return slices.AppendSeq(make([]*catalog.Object, 0, len(newest)), maps.Values(newest))
}

// PutPolicy implements [intents.Federation].
func (i Intents) PutPolicy(ctx context.Context, origin catalog.PolicyOrigin, p *catalog.ClusterPolicy, seen catalog.ObjectVersion) error {
	if p == nil {
		return i.put(ctx, origin.Key(), nil, seen)
	}
	spec, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := i.Members.RequireProtocol(catalog.KindClusterPolicy.ProtocolFor(spec)); err != nil {
		return err
	}
	return i.put(ctx, origin.Key(), spec, seen)
}

// put writes an object, or deletes it if spec is nil. It fails unless the current version is seen, which the caller has read.
func (i Intents) put(ctx context.Context, key catalog.ObjectKey, spec []byte, seen catalog.ObjectVersion) error {
	if err := i.adopt(ctx, key, seen); err != nil {
		return err
	}
	return i.Region.Write(ctx, &state.PutObject{ObjectKey: key, Spec: spec, Deleted: spec == nil, Seen: &seen})
}

// adopt copies the version seen from the catalog into Raft if Raft has an older one, as after a restore from a backup. A write
// that expects that version would otherwise conflict.
func (i Intents) adopt(ctx context.Context, key catalog.ObjectKey, seen catalog.ObjectVersion) error {
	var inRaft catalog.ObjectVersion
	i.Region.Read(func(s *state.State) {
		if o := s.Object(key); o != nil {
			inRaft = o.Version
		}
	})
	if inRaft.Compare(seen) >= 0 {
		return nil
	}
	objects := i.Catalog.Objects()
	at := slices.IndexFunc(objects, func(o *catalog.Object) bool { return o.ObjectKey == key && o.Version == seen })
	if at < 0 {
		return nil // the object has changed meanwhile, and the write will report the conflict
	}
	return i.Region.Write(ctx, &state.MergeObjects{Objects: []catalog.Object{*objects[at]}})
}
