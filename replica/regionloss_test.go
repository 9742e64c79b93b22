package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/test/support/must"
)

func TestDescribeLoss(t *testing.T) {
	simulate(t, []int{1, 1}, func(f *simFederation) {
		asked, lost := f.node(1, 1), f.node(2, 1)
		describe := func() *regionpb.DescribeLossResponse {
			return must.Get((&recoveryServer{r: asked.Replica}).DescribeLoss(t.Context(), &regionpb.DescribeLossRequest{Region: "r2"}))
		}
		must.OK(f.t, f.applyPolicy(lost, "shop/a"))
		f.wait(3 * time.Second)
		if got := describe(); len(got.GetObjects()) > 0 || got.GetStale() || got.GetAppliedServices() != 4 {
			f.t.Errorf("got %v, want only the region's 4 services", got)
		}
		asked.disk.hung.Store(new(make(chan struct{}))) // so that the write arrives, and is not stored
		must.OK(f.t, f.applyPolicy(lost, "shop/b"))
		f.wait(time.Second)
		f.split(allPackets, 2)
		cutOff := time.Now()
		f.wait(10 * time.Second)
		got := describe()
		want := []string{catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/b"}.String()}
		if !slices.Equal(got.GetObjects(), want) || !got.GetStale() || cutOff.Sub(got.GetLastHeard().AsTime()).Abs() > 2*time.Second {
			f.t.Errorf("got %v, want the objects %v, and no data since %v", got, want, cutOff)
		}
		f.heal()
	})
}
