package objectapi

import (
	"context"
	"encoding/json"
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
	s := o.Store()
	c := &Change{Object: kinds.Object{Kind: k, Name: r.GetName()}}
	if k.PerCluster {
		if c.Cluster, err = s.Cluster(r.GetCluster()); err != nil {
			return nil, err
		}
	}
	versions := s.versions(c.historyKey())
	if len(versions) == 0 {
		return nil, o.noHistory(k, c.id())
	}
	out := &kindspb.HistoryResponse{}
	for i, v := range versions {
		object := &kindspb.Object{Kind: k.Name, Name: c.Name, Cluster: c.Cluster, Revision: revisionOf(v)}
		if v.Version.Generation == r.GetSpecOf() {
			object.Spec = o.specOf(k, v)
		}
		lost := i+1 < len(versions) && versions[i+1].Version.Generation == v.Version.Generation
		out.Versions = append(out.Versions, &kindspb.Version{Object: object, Deleted: v.Deleted, Lost: lost})
	}
	return out, nil
}

// historyKey returns the key under which the region keeps the versions of the object.
func (c *Change) historyKey() catalog.ObjectKey {
	if !c.Kind.PerCluster {
		return c.Key()
	}
	return catalog.ObjectKey{Kind: state.KindService, Name: c.Cluster + "/" + c.Name}
}

// specOf returns the spec that users see of a stored version, or nil if it has none.
func (o *Service) specOf(k *kinds.Kind, v *catalog.Object) []byte {
	from := Stored{Objects: []*catalog.Object{v}}
	if set := new(catalog.EndpointSet); k.PerCluster && json.Unmarshal(v.Spec, set) == nil {
		from.Sets = append(from.Sets, set)
	}
	for _, l := range o.handlerOf(k).List(o.Store(), k, from) {
		if k.PerCluster || l.Stored != nil && l.Name == v.Name {
			return l.Spec
		}
	}
	return nil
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
func (o *Service) noHistory(k *kinds.Kind, id ID) error {
	all, name := o.everything(k, true), id.Name
	serviceName, _ := catalog.ParseServiceName(name) // no service has an invalid name
	if service := o.Store().Catalog.Service(serviceName); k.PerCluster && service != nil {
		for _, b := range service.Backends {
			if b.Region != o.Store().Self.Region && b.Set.Source == catalog.SourceAPI {
				return apierror.Unmet("NO_HISTORY", "%s has no history in cluster %s; region %s has applied it, so run the command there "+
					"with --cluster %s", k.Ref(name), id.Cluster, b.Region, b.Set.Cluster)
			}
		}
	}
	i := slices.IndexFunc(all, func(l Listed) bool { return l.Name == name })
	switch {
	case i < 0 || k.PerCluster:
		return objectNotFound(k, id, all)
	case all[i].Cluster != "":
		return apierror.Unmet("NO_HISTORY", "%s was written with kubectl in cluster %s, so only that cluster knows who changed it",
			k.Ref(name), all[i].Cluster)
	}
	return apierror.Unmet("NO_HISTORY", "%s was never applied, so it has no history", k.Ref(name))
}
