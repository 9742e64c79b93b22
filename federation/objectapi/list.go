package objectapi

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
)

// Listing is what "federator get" shows of a kind.
type Listing struct {
	Kind *kinds.Kind
	// Names has the only name that is asked for, if any. The listing may then lack the other objects.
	Names []string
	// FromClusters is true if Objects includes those of Kubernetes clusters.
	FromClusters bool
	Objects      []Listed
	Statuses     Statuses
}

// Statuses says what became of the objects of a kind.
type Statuses map[ID]*kindspb.Status

// Add records a verdict on an object. It counts as accepted if any verdict says so.
func (all Statuses) Add(o traffic.Origin, reason traffic.Reason, problems []string) {
	id := IDOf(o)
	if all[id] == nil || reason == traffic.Accepted {
		all[id] = &kindspb.Status{Accepted: reason == traffic.Accepted, Reason: string(reason), Problems: all[id].GetProblems()}
	}
	for _, problem := range problems {
		all[id].Problems = lists.AppendNew(all[id].Problems, problem)
	}
}

// List implements [kindspb.ObjectsServer].
func (o *Service) List(ctx context.Context, r *kindspb.ListRequest) (*kindspb.ListResponse, error) {
	k, err := o.kind(r.GetKind())
	if err != nil {
		return nil, err
	}
	wanted := ID{Name: r.GetName()}
	if k.PerCluster && r.GetCluster() != "" {
		if wanted.Cluster, err = o.Store().Cluster(r.GetCluster()); err != nil {
			return nil, err
		}
	}
	all, err := o.listingFor(ctx, k, r)
	if err != nil {
		return nil, err
	}
	matching := slices.DeleteFunc(slices.Clone(all.Objects), func(l Listed) bool {
		return wanted.Name != "" && l.Name != wanted.Name || wanted.Cluster != "" && l.Cluster != wanted.Cluster
	})
	if wanted.Name != "" && len(matching) == 0 {
		return nil, objectNotFound(k, wanted, o.everything(k, r.GetFromClusters()))
	}
	cursor := func(l Listed) string { return l.Cluster + " " + l.Name }
	page, next, err := Page(&pb.Page{After: r.GetAfter()}, matching, cursor, func(l Listed) *kindspb.Object {
		out := &kindspb.Object{Kind: k.Name, Name: l.Name, Cluster: l.Cluster, Spec: l.Spec, Status: all.Statuses[l.ID]}
		if l.Stored != nil {
			out.Revision = revisionOf(l.Stored)
		}
		return out
	})
	if next != "" {
		following := proto.CloneOf(r)
		following.After = next
		o.unfinished.Store(&unfinishedListing{all, following, o.Store().Now()})
	}
	return &kindspb.ListResponse{Objects: page, NextPage: next}, err
}

// unfinishedListing keeps the last listing for its next page, so that a long one is not computed for each page again.
type unfinishedListing struct {
	*Listing
	next *kindspb.ListRequest
	at   time.Time
}

func (o *Service) listingFor(ctx context.Context, k *kinds.Kind, r *kindspb.ListRequest) (*Listing, error) {
	last := o.unfinished.Swap(nil)
	if last != nil && proto.Equal(last.next, r) && !r.GetConsistent() && o.Store().Now().Sub(last.at) < 10*time.Second {
		return last.Listing, nil
	}
	s, h := o.Store(), o.handlerOf(k)
	// A consistent listing is of the region's Raft state. That leaves out the writes of other regions that this region has not
	// adopted yet, because each replica receives those at a different time.
	all, one := s.All, s.winner
	if r.GetConsistent() {
		if err := s.Proposer.CatchUp(ctx); err != nil {
			return nil, apierror.Refused(err)
		}
		all, one = s.allInRaft, s.inRaft
	}
	l := &Listing{Kind: k, FromClusters: r.GetFromClusters()}
	if r.GetName() != "" {
		l.Names = []string{r.GetName()}
	}
	switch {
	case !h.byKey && !k.PerCluster:
		return o.listing(l, Stored{Objects: all()}), nil
	case r.GetName() == "":
		return o.listing(l, s.stored(k, all(k.StoredAs, k.Kubernetes.CopiedAs))), nil
	}
	return o.listing(l, s.named(k, r.GetName(), one)), nil
}

// named returns what the objects of one name are listed from, in any cluster.
func (s *Store) named(k *kinds.Kind, name string, find func(catalog.ObjectKey) *catalog.Object) Stored {
	objects := []*catalog.Object{find(catalog.ObjectKey{Kind: k.StoredAs, Name: name})}
	for cluster := range s.Catalog.Conditions().ClusterRegion {
		objects = append(objects, find(catalog.ObjectKey{Kind: k.Kubernetes.CopiedAs, Name: cluster + "/" + name}))
	}
	var ids []ID
	for _, cluster := range s.clusters() {
		ids = append(ids, ID{cluster, name})
	}
	return Stored{Objects: slices.DeleteFunc(objects, func(o *catalog.Object) bool { return o == nil }), Sets: s.setsOf(ids)}
}

// everything lists all objects of a kind.
func (o *Service) everything(k *kinds.Kind, fromClusters bool) []Listed {
	return o.listing(&Listing{Kind: k, FromClusters: fromClusters}, o.Store().stored(k, o.Store().All())).Objects
}

func revisionOf(o *catalog.Object) *kindspb.Revision {
	m := MetaOf(o)
	return &kindspb.Revision{Generation: m.GetGeneration(), Written: m.GetWritten(), Region: m.GetRegion(), Actor: m.GetActor()}
}

// listing completes a listing with its objects and their statuses.
func (o *Service) listing(l *Listing, from Stored) *Listing {
	h := o.handlerOf(l.Kind)
	l.Objects = h.List(o.Store(), l.Kind, from)
	l.Statuses = Statuses{}
	if l.FromClusters && h.byKey { // the copies of other kinds are not in the form of their specs
		l.Objects = append(l.Objects, listFromClusters(l.Kind, from.Objects)...)
	}
	if h.Statuses != nil {
		h.Statuses(o.Store(), l)
	}
	for _, f := range o.Features {
		if f.Listed != nil {
			f.Listed(o.Store(), l)
		}
	}
	return l
}

// listFromClusters returns the objects of a kind that were read from Kubernetes clusters.
func listFromClusters(k *kinds.Kind, objects []*catalog.Object) (out []Listed) {
	for _, o := range Living(objects, k.Kubernetes.CopiedAs) {
		var stored traffic.FromCluster[json.RawMessage]
		cluster, name, _ := strings.Cut(o.Name, "/")
		if json.Unmarshal(o.Spec, &stored) != nil {
			stored.Spec = nil
		}
		if _, err := k.Row(stored.Spec); err != nil {
			stored.Spec = []byte("{}") // its status says that it is unreadable
		}
		out = append(out, Listed{ID: ID{cluster, name}, Spec: stored.Spec, Stored: o})
	}
	return Sorted(out)
}

func objectNotFound(k *kinds.Kind, id ID, all []Listed) error {
	where := ""
	if id.Cluster != "" {
		where = " in cluster " + id.Cluster
	}
	hint := "list them with: federator get " + k.Plural
	// The most likely mistake is a name without its namespace.
	if i := slices.IndexFunc(all, func(l Listed) bool { return strings.HasSuffix(l.Name, "/"+id.Name) }); i >= 0 {
		hint = "did you mean " + all[i].Name + "?"
	}
	return rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("%.300s does not exist%s; %s", k.Ref(id.Name), where, hint))
}
