package kubecluster

import (
	"context"
	"errors"
	"time"

	"k8s.io/client-go/dynamic"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/membership"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/kube/objectsync"
	"github.com/federator/federator/internal/wait"
)

// openObjects prepares the controller that copies the cluster's routes and their policies to the
// federation.
func (k *Cluster) openObjects() error {
	client, err := dynamic.NewForConfig(k.access)
	if err != nil {
		return err
	}
	k.objects, err = objectsync.New(objectsync.Config{
		API: objectsync.ClusterAPI{Cluster: k.API, Interface: client}, Services: k.Exports,
		Cluster: k.self.Cluster, Region: k.self.Region, TrustDomain: k.Members.TrustDomain, Catalog: k.Catalog,
		Federation: objectStore{k.Members, Intents{Region: k.Region, Catalog: k.Catalog}}, Leading: k.Writer.Leading,
		Log: k.Log.WithGroup("kube"), Metrics: k.Metrics,
	})
	if err != nil {
		return err
	}
	_, err = k.API.MCSInformers.Multicluster().V1beta1().ServiceExports().Informer().AddEventHandler(k.objects.ExportHandler())
	return err
}

// runObjects runs that controller. It waits for the local region's state, which says which
// backends the stored routes need.
func (k *Cluster) runObjects(ctx context.Context) error {
	for !k.Loaded() {
		if !wait.For(ctx, 20*time.Millisecond) {
			return nil
		}
	}
	k.objects.Run(ctx)
	return nil
}

// objectStore implements [objectsync.Federation].
type objectStore struct {
	*membership.Members
	intents Intents
}

func (s objectStore) PutObject(ctx context.Context, key catalog.ObjectKey, spec []byte, seen catalog.ObjectVersion) error {
	err := s.intents.put(ctx, key, spec, seen)
	if errors.Is(err, state.ErrConflict) {
		return objectsync.ErrConflict
	}
	return err
}
