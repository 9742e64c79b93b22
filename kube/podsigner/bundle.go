package podsigner

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/wait"
)

const writing = "write the ClusterTrustBundle " + BundleName

// keepBundle writes the trust bundle, and rewrites it whenever the roots change or another
// client changes the object.
func (s *Signer) keepBundle(ctx context.Context, api API) error {
	due := make(chan struct{}, 1)
	again := func() {
		wait.Wake(due)
	}
	defer s.Trust.OnChange(again)()
	ctx, end := context.WithCancel(ctx)
	defer end()
	var watching errgroup.Group
	watching.Go(func() error {
		defer end()
		return s.follow(ctx, api.Bundles, "metadata.name="+BundleName, func(o *unstructured.Unstructured, deleted bool) {
			if found, _, _ := unstructured.NestedString(o.Object, "spec", "trustBundle"); deleted || found != s.roots() {
				again()
			}
		})
	})
	// The second write is for a bundle that was deleted before the watch began.
	for again(); ctx.Err() == nil; {
		err := s.writeBundle(ctx, api)
		if ctx.Err() == nil {
			s.recordResult(writing, err)
		}
		if wait.For(ctx, retryAfter) && err == nil {
			select {
			case <-due:
			case <-ctx.Done():
			}
		}
	}
	return watching.Wait()
}

// writeBundle uses server-side apply, because RBAC can restrict a patch to one name but cannot
// restrict a create. A replica therefore cannot add a second bundle for the signer, which pods
// would also trust.
func (s *Signer) writeBundle(ctx context.Context, api API) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	roots := s.roots()
	_, err := s.objects.Resource(api.Bundles).Apply(ctx, BundleName, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": api.Bundles.GroupVersion().String(), "kind": "ClusterTrustBundle",
		"metadata": map[string]any{"name": BundleName},
		"spec":     map[string]any{"signerName": Name, "trustBundle": roots},
	}}, metav1.ApplyOptions{FieldManager: fieldManager, Force: true})
	if w := s.written.Load(); err == nil && (w == nil || w.roots != roots) {
		s.written.Store(&written{roots, time.Now()})
	}
	return err
}

func (s *Signer) roots() string { return string(identity.PEM(identity.DER(s.Trust.Bundle())...)) }

// bundleDelay is how long pods take to use a bundle that was written. A kubelet looks at a volume
// every 60 to 90 s, and gRPC at its files every 30 s.
const bundleDelay = 3 * time.Minute

// written is the bundle in the cluster, and since when this replica knows that it is there.
type written struct {
	roots string
	at    time.Time
}

// Delivered returns the time by which every pod of the cluster has the current bundle. Until
// the bundle is written, the result stays in the future.
func (s *Signer) Delivered() time.Time {
	switch w := s.written.Load(); {
	case s.unsupported.Load():
		return time.Time{}
	case w != nil && w.roots == s.roots():
		return w.at.Add(bundleDelay)
	}
	return time.Now().Truncate(bundleDelay / 6).Add(bundleDelay)
}
