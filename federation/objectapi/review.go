package objectapi

import (
	"context"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
)

// Plan is a request that has passed its checks, and is not written yet.
type Plan struct {
	Request *kindspb.ChangeRequest
	// Writes are the replicated objects that it changes. A deleted one has no spec.
	Writes []*kindspb.Write
	// Objects are those of the request as the user wrote them, also if they change nothing.
	Objects []*kindspb.Write
	// Clusters is set if the request is about the Kubernetes objects of those clusters. It then has no Writes.
	Clusters []string
}

func objectsOf(batches []changeBatch) (objects []*kindspb.Write) {
	for _, c := range changesOf(batches) {
		objects = append(objects, &kindspb.Write{Kind: string(c.Kind.StoredAs), Name: c.Name, Spec: c.Spec})
	}
	return objects
}

// review lets the features predict the effect of a request, and refuse it.
func (o *Service) review(ctx context.Context, batches []changeBatch, r *kindspb.ChangeRequest) (*kindspb.Preview, error) {
	plan := Plan{Request: r, Objects: objectsOf(batches)}
	for _, b := range batches {
		for _, cmd := range b.commands {
			if put, isObject := cmd.(*state.PutObject); isObject {
				plan.Writes = append(plan.Writes, &kindspb.Write{Kind: string(put.Kind), Name: put.Name, Spec: put.Spec})
			}
		}
	}
	return o.reviewPlan(ctx, plan)
}

func (o *Service) reviewPlan(ctx context.Context, plan Plan) (*kindspb.Preview, error) {
	for _, f := range o.Features {
		if f.Review != nil {
			return f.Review(ctx, plan)
		}
	}
	return nil, nil
}

// CatalogWith returns a copy of the catalog with some writes. It uses only the fields Self, Catalog and Now.
func (s *Store) CatalogWith(writes []*kindspb.Write) (*catalog.Catalog, error) {
	w := &writeRecorder{real: s}
	for _, write := range writes {
		key := catalog.ObjectKey{Kind: catalog.ObjectKind(write.GetKind()), Name: write.GetName()}
		o := &catalog.Object{ObjectKey: key, Spec: write.GetSpec(), Deleted: len(write.GetSpec()) == 0}
		w.recordObject(o)
		if cluster, _, _ := strings.Cut(key.Name, "/"); strings.HasPrefix(write.GetKind(), "cluster") {
			o.Version.Region = s.Catalog.Conditions().ClusterRegion[cluster] // only that region may write a cluster's copy
		}
	}
	_, err := w.store(true)
	return w.preview, err
}
