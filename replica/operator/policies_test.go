package operator

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// 2000 policies of 45 long region names (2.5 kB each) exceed the 4 MiB of a listing. The first, with 200, is too long to be shown
// with its spec.
func TestListPoliciesFitsMessageWithManyClusterPolicies(t *testing.T) {
	f := newFixture(t)
	const many = 2000
	records := []catalog.Record{{Region: &catalog.Region{Name: "us-west", Epoch: 1, Clusters: []string{"west-1"}}}}
	for i := range many {
		regions := 45
		if i == 0 {
			regions = 200
		}
		p := catalog.ClusterPolicy{Service: fmt.Sprintf("s%d", i), CreatedAt: noon}
		for n := range regions {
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
	must.OK(f.t, f.server.Catalog.Reset(catalog.Snapshot{
		Region:  "us-west",
		Version: catalog.Version{Epoch: 1, Seq: 1},
		Records: records,
	}, time.Now()))
	list, err := f.server.ListPolicies(f.localContext(), &pb.ListPoliciesRequest{})
	must.OK(f.t, err)
	shown := list.GetClusterPolicies()
	if n := len(shown) + int(list.GetClusterPoliciesLeftOut()); n != many || list.GetClusterPoliciesLeftOut() == 0 {
		t.Fatalf("expected what does not fit of %d to be counted, found %d shown and %d left out", many, len(shown),
			list.GetClusterPoliciesLeftOut())
	}
	const maxListed = 4 << 20
	if size := proto.Size(list); size > maxListed+1<<20 {
		t.Errorf("expected at most 1 MiB more than %d bytes, found %d", maxListed, size)
	}
	if len(shown[0].GetSpec()) != 0 || len(shown[1].GetSpec()) == 0 || shown[0].GetStanding() != string(catalog.StandsInForce) {
		t.Errorf("expected the first policy in force and without its spec, and the second with its spec, found %d and %d bytes",
			len(shown[0].GetSpec()), len(shown[1].GetSpec()))
	}
}
