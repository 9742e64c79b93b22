package kubecluster

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
)

// The local cluster is c. want is the start of the reason why its export of shop/web is refused, or "" if it is accepted.
func TestExportRefusal(t *testing.T) {
	name := catalog.ServiceName{Namespace: "shop", Name: "web"}
	self := catalog.Replica{Name: "a", Region: "r", Cluster: "c"}
	rule := func(spec string) catalog.Record {
		return catalog.Record{Object: &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "shops"},
			Version: catalog.ObjectVersion{Generation: 1, Region: "r"}, Spec: []byte(spec)}}
	}
	set := func(cluster, source string) catalog.Record {
		return catalog.Record{Set: &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: cluster, Service: name}, Source: source}}
	}
	for what, c := range map[string]struct {
		records []catalog.Record
		want    string
	}{
		"nobody exports it yet":                {nil, ""},
		"it is exported":                       {[]catalog.Record{set("c", "kube")}, ""},
		"a rule refuses it":                    {[]catalog.Record{set("c", "kube"), rule(`{"services":["shop/*"],"clusters":["d"]}`)}, "no export rule of the federation allows cluster c to export shop/web; it is named by shops"},
		"a rule refuses another cluster":       {[]catalog.Record{set("c", "kube"), set("d", "kube"), rule(`{"services":["shop/*"],"clusters":["c"]}`)}, ""},
		"another source of the cluster has it": {[]catalog.Record{set("c", "file")}, "the file source of cluster c already has a service of this name"},
	} {
		t.Run(what, func(t *testing.T) {
			view := catalog.New("r", "r")
			records := append(c.records, catalog.Record{Cluster: &catalog.Cluster{Name: "c"}}, catalog.Record{Cluster: &catalog.Cluster{Name: "d"}})
			if err := view.Reset(catalog.Snapshot{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
				t.Fatal(err)
			}
			if got := refusal(view, self, name); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("told %q, expected %q", got, c.want)
			}
		})
	}
}

// Imports are ordered by latency, so they are written only once every other region is measured or known to be unreachable.
func TestImportsWaitForRegionLatencies(t *testing.T) {
	near := map[string]time.Duration{"eu": time.Millisecond}
	for what, c := range map[string]struct {
		cond   catalog.Conditions
		others []string
		want   bool
	}{
		"no other region":                   {catalog.Conditions{}, nil, true},
		"none is measured":                  {catalog.Conditions{}, []string{"eu"}, false},
		"all are measured":                  {catalog.Conditions{RTT: near}, []string{"eu"}, true},
		"one region is not measured":        {catalog.Conditions{RTT: near}, []string{"eu", "us"}, false},
		"it is silent, and undecided":       {catalog.Conditions{RTT: near, Reach: map[string]catalog.Reach{"us": catalog.Silent}}, []string{"eu", "us"}, false},
		"it is out":                         {catalog.Conditions{RTT: near, Reach: map[string]catalog.Reach{"us": catalog.Out}}, []string{"eu", "us"}, true},
		"only its control plane is lost":    {catalog.Conditions{RTT: near, Reach: map[string]catalog.Reach{"us": catalog.ControlPlaneLost}}, []string{"eu", "us"}, true},
		"nobody answers: the fault is here": {catalog.Conditions{Isolated: true}, []string{"eu", "us"}, true},
	} {
		if got := latenciesKnown(&c.cond, c.others); got != c.want {
			t.Errorf("%s: found %v, expected %v", what, got, c.want)
		}
	}
}
