package objectapi

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
)

// History implements [kindspb.ObjectsServer].
func (o *Service) History(_ context.Context, r *kindspb.HistoryRequest) (*kindspb.HistoryResponse, error) {
	k, err := o.kind(r.GetKind())
	if err != nil {
		return nil, err
	}
	if k.PerCluster {
		return nil, apierror.Unmet("NO_HISTORY", "earlier versions of %s are not kept; see who changed one with: federator audit", k.Plural)
	}
	s := o.Store()
	versions := s.versions(catalog.ObjectKey{Kind: k.StoredAs, Name: r.GetName()})
	if len(versions) == 0 {
		return nil, o.noHistory(k, r.GetName())
	}
	out := &kindspb.HistoryResponse{}
	for i, v := range versions {
		object := &kindspb.Object{Kind: k.Name, Name: v.Name, Revision: revisionOf(v)}
		if v.Version.Generation == r.GetSpecOf() {
			for _, l := range o.handlerOf(k).List(s, k, Stored{Objects: []*catalog.Object{v}}) {
				if l.Stored != nil && l.Name == v.Name {
					object.Spec = l.Spec
				}
			}
		}
		lost := i+1 < len(versions) && versions[i+1].Version.Generation == v.Version.Generation
		out.Versions = append(out.Versions, &kindspb.Version{Object: object, Deleted: v.Deleted, Lost: lost})
	}
	return out, nil
}

// versions returns the overwritten versions of an object and the current one, oldest first.
func (s *Store) versions(key catalog.ObjectKey) (all []*catalog.Object) {
	all = []*catalog.Object{s.Catalog.Object(key), s.inRaft(key)} // the region may not have adopted the newest yet
	all = slices.DeleteFunc(all, func(o *catalog.Object) bool { return o == nil })
	s.Raft.Read(func(st *state.State) {
		for _, old := range st.History(key) {
			all = append(all, &old.Object)
		}
	})
	slices.SortFunc(all, func(a, b *catalog.Object) int { return a.Version.Compare(b.Version) })
	return slices.CompactFunc(all, func(a, b *catalog.Object) bool { return a.Version == b.Version })
}

// noHistory returns the error for an object of which no version is stored.
func (o *Service) noHistory(k *kinds.Kind, name string) error {
	all := o.everything(k, true)
	i := slices.IndexFunc(all, func(l Listed) bool { return l.Name == name })
	switch {
	case i < 0:
		return objectNotFound(k, ID{Name: name}, all)
	case all[i].Cluster != "":
		return apierror.Unmet("NO_HISTORY", "%s was written with kubectl in cluster %s, so only that cluster knows who changed it",
			k.Ref(name), all[i].Cluster)
	}
	return apierror.Unmet("NO_HISTORY", "%s was never applied, so it has no history", k.Ref(name))
}
