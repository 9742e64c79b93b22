package kubecluster

import (
	"context"
	"errors"
	"strings"
	"time"

	"k8s.io/client-go/dynamic"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/replica/objectsync"
)

// openObjects prepares the controller that copies the cluster's custom resources to the federation.
func (k *Cluster) openObjects() error {
	client, err := dynamic.NewForConfig(k.access)
	if err != nil {
		return err
	}
	api := &objectsync.ClusterAPI{Cluster: k.API, Interface: client}
	config := objectsync.Config{
		API: api, Services: k.Exports,
		Cluster: k.self.Cluster, Region: k.self.Region, TrustDomain: k.Members.TrustDomain, Catalog: k.Catalog,
		Federation: ObjectStore{k.Members, k.Region}, Leading: k.Writer.Leading, RecordEvent: k.Writer.Tell,
		Rollouts: rolloutStarter{k}, Drills: drillStarter{drillrun.Proposer{Region: k.Region, Members: k.Members, Catalog: k.Catalog}},
		External: k.External, Log: k.Log.WithGroup("kube"), Metrics: k.Metrics,
	}
	if k.Local != nil { // the cluster's own catalog, which exists only with sidecars or ingress
		config.Local, config.WithoutSidecars = k.Local, !k.Sidecars
	}
	if k.hasIngress() {
		if err := k.openIngress(api); err != nil {
			return err
		}
		config.Local = k.gateways.Policies(k.Local) // also passes the policies to the ingress compiler
	}
	k.objects, err = objectsync.New(config)
	if err != nil {
		return err
	}
	_, err = k.API.MCSInformers.Multicluster().V1beta1().ServiceExports().Informer().AddEventHandler(k.objects.ExportHandler())
	return err
}

// runObjects runs the controller of custom resources. It waits for the local region's state, which says which backends the stored
// routes need, and which drills have started.
func (k *Cluster) runObjects(ctx context.Context) error {
	for !k.Loaded() {
		if !wait.For(ctx, 20*time.Millisecond) {
			return nil
		}
	}
	k.objects.Run(ctx)
	return nil
}

// ObjectStore lets the controller write objects to the region's Raft log. It implements [objectsync.Federation].
type ObjectStore struct {
	*membership.Members
	Region *consensus.Region
}

// PutObject implements [objectsync.Federation].
func (s ObjectStore) PutObject(ctx context.Context, key catalog.ObjectKey, spec []byte, seen catalog.ObjectVersion) error {
	var err error
	if o := s.Catalog.Object(key); o != nil && o.Version == seen { // Raft may have an older version, as after a restore from a backup
		err = s.Region.Adopt(ctx, s.Region.Meta(), o)
	}
	if err == nil {
		err = s.Region.Write(ctx, &state.PutObject{ObjectKey: key, Spec: spec, Deleted: spec == nil, Seen: &seen})
	}
	if errors.Is(err, state.ErrConflict) {
		return objectsync.ErrConflict
	}
	return err
}

// rolloutStarter implements [objectsync.Rollouts]. In its methods, document is the NAMESPACE/NAME of a Kubernetes object.
type rolloutStarter struct{ k *Cluster }

// meta names the Kubernetes object as the actor in the audit log.
func (r rolloutStarter) meta(document string) state.Meta {
	meta := r.k.Region.Meta()
	meta.Actor = catalog.FromKubernetes + r.k.self.Cluster + "/" + document
	return meta
}

func (r rolloutStarter) Start(ctx context.Context, document string, trigger canary.Trigger, strategy canary.Strategy) (*canary.Plan, error) {
	namespace, _, _ := strings.Cut(document, "/")
	request := rolloutrun.Request{Namespace: namespace, Spec: canary.Spec{Strategy: strategy}, Document: document, Trigger: trigger}
	plan, err := r.k.Rollouts.Plan(request) // a waiting object is retried often, and this needs no leader
	if err == nil && len(plan.Problems) > 0 {
		err = errors.New(strings.Join(plan.Problems, "; "))
	}
	if err != nil {
		return nil, err
	}
	return r.k.Rollouts.Start(ctx, r.meta(document), request)
}

func (r rolloutStarter) Abort(ctx context.Context, document, id, reason string) error {
	return r.k.Rollouts.Abort(ctx, r.meta(document), id, reason)
}
