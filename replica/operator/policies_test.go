package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
)

// 2000 policies of 45 long region names (2.5 kB each) need several pages. The first two are for the same service, so the listing has
// the older one, and names the other as a problem.
func TestListHasThePoliciesOfClusters(t *testing.T) {
	f := newFixture(t)
	const many = 2000
	records := []catalog.Record{{Region: &catalog.Region{Name: "us-west", Epoch: 1, Clusters: []string{"west-1"}}}}
	for i := range many {
		p := catalog.ClusterPolicy{Service: fmt.Sprintf("s%04d", max(i, 1)), CreatedAt: noon.Add(-time.Duration(i) * time.Second)}
		for n := range 45 {
			p.Policy.RegionOrder = append(p.Policy.RegionOrder, strings.Repeat("r", 50)+fmt.Sprint(n))
		}
		spec, err := json.Marshal(p)
		must.OK(f.t, err)
		origin := catalog.PolicyOrigin{Cluster: "west-1", Namespace: "shop", Name: fmt.Sprintf("p%04d", i)}
		records = append(records, catalog.Record{
			Object: &catalog.Object{
				ObjectKey: origin.Key(),
				Version:   catalog.ObjectVersion{Generation: 1, HLC: 1, Region: "us-west"},
				Spec:      spec,
			},
		})
	}
	f.server.Catalog = catalog.New("us-west", "us-west")
	f.rewire()
	must.OK(f.t, f.server.Catalog.Reset(catalog.Snapshot{
		Region:  "us-west",
		Version: catalog.Version{Epoch: 1, Seq: 1},
		Records: records,
	}, time.Now()))
	var all []*kindspb.Object
	request := &kindspb.ListRequest{Kind: kinds.KindResolutionPolicy, FromClusters: true}
	objects := f.objects()
	for more := true; more; more = request.GetAfter() != "" {
		page, err := objects.List(f.localContext(), request)
		must.OK(f.t, err)
		if size := proto.Size(page); size > 2*objectapi.MaxPageBytes {
			t.Errorf("a page has %d bytes", size)
		}
		all = append(all, page.GetObjects()...)
		request.After = page.GetNextPage()
	}
	if len(all) != many-1 {
		t.Fatalf("expected %d policies, found %d", many-1, len(all))
	}
	want := &kindspb.Status{Accepted: true, Reason: "Accepted", Problems: []string{"shop/p0000 is behind an older policy: west-1/shop/p0001"}}
	if first := all[0]; first.GetName() != "shop/s0001" || first.GetCluster() != "west-1" || !proto.Equal(first.GetStatus(), want) {
		t.Errorf("expected shop/s0001 of west-1 with the status %v, found %s of %s with %v", want, first.GetName(), first.GetCluster(), first.GetStatus())
	}
	if _, err := f.getObject(kinds.KindResolutionPolicy, "shop/s0001"); rpc.Reason(err) != "NOT_FOUND" {
		t.Errorf("expected only the policies of operators without FromClusters, found %v", err)
	}
}
