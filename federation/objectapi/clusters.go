package objectapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/kindspb"
)

// This file has the requests about objects that kubectl writes. The federation stores a copy of most of them, under the name
// CLUSTER/NAME. Only the cluster normally changes that copy.

// AllClusters stands for every cluster, unless one has that name.
const AllClusters = "all"

// ApplyInClusters implements [kindspb.ObjectsServer].
func (o *Service) ApplyInClusters(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	if !r.GetDryRun() {
		return nil, apierror.Invalid("--kubernetes requires --dry-run; use kubectl apply to write the objects")
	}
	batches, err := o.accept(ctx, r, true)
	if err != nil {
		return nil, err
	}
	return o.planInClusters(ctx, batches, r, "applied")
}

// DeleteInClusters implements [kindspb.ObjectsServer]. It is the way out if a policy causes an outage, and its cluster is down.
func (o *Service) DeleteInClusters(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	batches, err := o.accept(ctx, r, false)
	if err == nil && !r.GetDryRun() {
		err = o.RequireRole(ctx, catalog.RoleAdmin)
	}
	if err != nil {
		return nil, err
	}
	response, err := o.planInClusters(ctx, batches, r, "deleted")
	if err != nil || r.GetDryRun() {
		return response, err
	}
	s := o.Store()
	var keys []catalog.ObjectKey
	var deleted []*kindspb.Change
	for _, c := range response.GetChanges() {
		k := o.Kinds.Named(c.GetKind())
		key := catalog.ObjectKey{Kind: k.Kubernetes.CopiedAs, Name: c.GetCluster() + "/" + c.GetName()}
		switch stored := s.Catalog.Object(key); {
		case key.Kind == catalog.KindClusterMTLS:
			return nil, apierror.Invalid("use federator mtls delete %s to lift an mTLS policy", c.GetName())
		case stored != nil && !stored.Deleted:
			c.Warnings = []string{"the cluster submits it again if it still has the object when it is running; delete it there too"}
			keys = append(keys, key)
			deleted = append(deleted, c)
		case !r.GetIgnoreNotFound() && !slices.Contains(r.GetClusters(), AllClusters):
			return nil, apierror.Unmet("NOT_FOUND", "the federation has no copy of %s from cluster %s; list the copies with: federator get %s",
				k.Ref(c.GetName()), c.GetCluster(), k.Plural)
		}
	}
	if len(keys) == 0 && !r.GetIgnoreNotFound() {
		return nil, apierror.Unmet("NOT_FOUND", "no cluster has submitted these objects")
	}
	var done []string
	for _, key := range keys {
		if _, err := s.Write(ctx, key, nil); err != nil {
			return nil, partlyWritten(err, done)
		}
		done = append(done, key.String())
	}
	return &kindspb.ChangeResponse{Changes: deleted}, nil
}

// planInClusters reviews a request, and lists each of its objects in each of its clusters.
func (o *Service) planInClusters(ctx context.Context, batches []changeBatch, r *kindspb.ChangeRequest, action string) (*kindspb.ChangeResponse, error) {
	clusters, err := o.Store().namedClusters(r.GetClusters())
	if err != nil {
		return nil, err
	}
	response := &kindspb.ChangeResponse{}
	for _, c := range changesOf(batches) {
		if c.Kind.Kubernetes.Component == "" {
			return nil, c.Labeled(apierror.Invalid("Kubernetes has no such kind; remove --kubernetes"))
		}
		for _, cluster := range clusters {
			response.Changes = append(response.Changes, &kindspb.Change{Kind: c.Kind.Name, Name: c.Name, Cluster: cluster, Action: action})
		}
	}
	response.Preview, err = o.reviewPlan(ctx, Plan{Request: r, Objects: objectsOf(batches), Clusters: clusters})
	return response, err
}

func (s *Store) namedClusters(names []string) ([]string, error) {
	known := slices.Sorted(maps.Keys(s.Catalog.Conditions().ClusterRegion))
	if len(names) == 0 || slices.Contains(names, AllClusters) && !slices.Contains(known, AllClusters) {
		return known, nil
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, apierror.Missing("cluster", name, known)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}

// clustersWith returns the clusters that have submitted an object of the same kind and name.
func (s *Store) clustersWith(c *Change) (clusters []string) {
	if c.Kind.Kubernetes.CopiedAs == "" {
		return nil
	}
	for cluster := range s.Catalog.Conditions().ClusterRegion {
		if o := s.Catalog.Object(catalog.ObjectKey{Kind: c.Kind.Kubernetes.CopiedAs, Name: cluster + "/" + c.Name}); o != nil && !o.Deleted {
			clusters = append(clusters, cluster)
		}
	}
	slices.Sort(clusters)
	return clusters
}

// warnOfClusterCopies says which objects of a request do not replace those that kubectl has written.
func (s *Store) warnOfClusterCopies(changes []*Change) {
	for _, c := range changes {
		if clusters := s.clustersWith(c); len(clusters) > 0 {
			c.Warnings = append(c.Warnings, fmt.Sprintf("this does not change the object of the same name that kubectl has written in %s; "+
				"to preview a change of that, pass --dry-run --kubernetes %s", strings.Join(clusters, ", "), strings.Join(clusters, ",")))
		}
	}
}

// onlyInClusters returns the error for the deletion of an object that only clusters have, or nil if none has it.
func (s *Store) onlyInClusters(c *Change) error {
	clusters := s.clustersWith(c)
	if len(clusters) == 0 {
		return nil
	}
	return apierror.Unmet("IN_KUBERNETES", "%s was written with kubectl in %s, so delete it there. "+
		"To preview that, pass --dry-run --kubernetes %s. If the cluster is down, --kubernetes alone deletes the federation's copy",
		c.Kind.Ref(c.Name), strings.Join(clusters, ", "), strings.Join(clusters, ","))
}
