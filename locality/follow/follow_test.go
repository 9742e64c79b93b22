package follow

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

func TestOnlyWhatCountsHasEverythingResolvedAnew(t *testing.T) {
	c := catalog.New("us-west", "us-west")
	name := catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "us-west-1", Service: name}}
	records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "us-west-1"}}, {Set: set}}
	f := New(c, locality.Equivalent)
	watch := c.Watch()
	defer watch.Close()
	if err := c.Reset(catalog.Snapshot{Region: "us-west", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := c.Reset(catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records[:1]}, time.Now()); err != nil {
		t.Fatal(err)
	}
	f.Take(watch.Take())
	if in, _ := f.Input(name, time.Now()); in.Service == nil || in.Conditions != f.Conditions() {
		t.Errorf("expected the service and the conditions, found %+v", in)
	}
	reach := func(rtt time.Duration, r catalog.Reach) catalog.Reachability {
		return catalog.Reachability{RTT: map[string]time.Duration{"eu": rtt}, Regions: map[string]catalog.Reach{"eu": r}}
	}
	c.SetReachability(reach(80*time.Millisecond, catalog.Reachable), time.Now())
	f.Take(watch.Take())
	before := f.Conditions()
	c.SetReachability(reach(81*time.Millisecond, catalog.Reachable), time.Now())
	if _, all := f.Take(watch.Take()); all || f.Conditions() != before {
		t.Error("the only other region is a little farther away: expected that nothing is resolved anew")
	}
	c.SetReachability(reach(81*time.Millisecond, catalog.Out), time.Now())
	if _, all := f.Take(watch.Take()); !all || f.Conditions() == before {
		t.Error("a region is out: expected that everything is resolved anew")
	}
	if in, again := f.Input(catalog.ServiceName{Namespace: "shop", Name: "none"}, time.Now()); in.Service != nil || !again.IsZero() {
		t.Errorf("expected no service, found %+v, %v", in, again)
	}
}
