package objectapi

import (
	"context"
	"slices"
	"strings"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
)

// ApplyAndPrune implements [kindspb.ObjectsServer].
//
// Objects have neither labels nor an owner, so nothing tells which of them came from the caller's files. The caller must therefore
// name the kinds and the namespace, and a request is refused if it suggests that the caller means another scope.
func (o *Service) ApplyAndPrune(ctx context.Context, r *kindspb.ChangeRequest) (*kindspb.ChangeResponse, error) {
	applied, err := o.accept(ctx, r, true)
	if err != nil {
		return nil, err
	}
	scope := r.GetPrune()
	for _, name := range scope.GetKinds() {
		k, err := o.kind(name)
		if err != nil {
			return nil, err
		}
		// This also makes sure that accept has checked the caller's role for the kind.
		if !slices.ContainsFunc(applied, func(b changeBatch) bool { return b.kind == k }) {
			return nil, apierror.Invalid("nothing was changed: the files have no %s, so --prune would delete all of them; "+
				"check the files, or delete the last ones with: federator delete %s NAME", k.Name, k.Plural)
		}
	}
	var deleted []changeBatch
	for _, b := range applied {
		if !slices.Contains(scope.GetKinds(), b.kind.Name) {
			continue
		}
		missing, err := b.missing(o.Store(), scope)
		if err != nil {
			return nil, err
		}
		if len(missing) > 0 {
			deleted = append(deleted, changeBatch{kind: b.kind, handler: b.handler, changes: missing})
		}
	}
	return o.change(ctx, r, applied, deleted)
}

// missing returns the stored objects in the scope that the batch lacks.
func (b changeBatch) missing(s *Store, scope *kindspb.Prune) (missing []*Change, err error) {
	switch hasNamespace := scope.GetNamespace() != ""; {
	case b.kind.Namespaced && hasNamespace == scope.GetAllNamespaces():
		return nil, apierror.Invalid("--prune %s requires either --namespace or --all-namespaces", b.kind.Plural)
	case !b.kind.Namespaced && hasNamespace:
		return nil, apierror.Invalid("%s have no namespace, so --namespace cannot limit which are deleted; "+
			"prune them with another command", b.kind.Plural)
	}
	cluster := ""
	if b.kind.PerCluster {
		if cluster, err = s.Cluster(scope.GetCluster()); err != nil {
			return nil, err
		}
	}
	inScope := func(name string) bool {
		return scope.GetNamespace() == "" || strings.HasPrefix(name, scope.GetNamespace()+"/")
	}
	if !slices.ContainsFunc(b.changes, func(c *Change) bool { return inScope(c.Name) }) {
		return nil, apierror.Invalid("nothing was changed: the files have no %s in namespace %s, so --prune would delete all of them; "+
			"check the files, or delete the last ones with: federator delete %s NAME", b.kind.Name, scope.GetNamespace(), b.kind.Plural)
	}
	given := map[ID]bool{}
	for _, c := range b.changes {
		if c.Cluster != cluster {
			return nil, apierror.Invalid("%s is in cluster %s, but --prune would delete in cluster %s; "+
				"apply the files of one cluster at a time, with --cluster", c.Label(), c.Cluster, cluster)
		}
		given[c.id()] = true
	}
	for _, stored := range b.all(s) {
		if inScope(stored.Name) && stored.Cluster == cluster && !given[stored.ID] {
			missing = append(missing, &Change{Object: kinds.Object{Kind: b.kind, Name: stored.Name, Cluster: cluster}})
		}
	}
	return missing, nil
}
