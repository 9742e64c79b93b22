package kubecluster

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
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
		"nobody exports it yet": {want: ""},
		"it is exported":        {records: []catalog.Record{set("c", "kube")}, want: ""},
		"a rule refuses it": {
			records: []catalog.Record{set("c", "kube"), rule(`{"services":["shop/*"],"clusters":["d"]}`)},
			want:    "no export rule of the federation allows cluster c to export shop/web; it is named by shops",
		},
		"a rule refuses another cluster": {
			records: []catalog.Record{set("c", "kube"), set("d", "kube"), rule(`{"services":["shop/*"],"clusters":["c"]}`)},
			want:    "",
		},
		"another source of the cluster has it": {
			records: []catalog.Record{set("c", "file")},
			want:    "the file source of cluster c already has a service of this name",
		},
	} {
		t.Run(what, func(t *testing.T) {
			view := catalog.New("r", "r")
			records := append(c.records, catalog.Record{Cluster: &catalog.Cluster{Name: "c"}}, catalog.Record{Cluster: &catalog.Cluster{Name: "d"}})
			if err := view.Reset(catalog.Snapshot{Region: "r", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
				t.Fatal(err)
			}
			if got := refusal(view, self, name); !strings.HasPrefix(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got the refusal %q, want one that starts with %q", got, c.want)
			}
		})
	}
}

// Imports are ordered by latency, so they are written only once every other region is measured or known to be unreachable.
func TestImportsWaitForRegionLatencies(t *testing.T) {
	onlyEU := map[string]time.Duration{"eu": time.Millisecond}
	for what, c := range map[string]struct {
		cond   catalog.Conditions
		others []string
		want   bool
	}{
		"no other region":            {cond: catalog.Conditions{}, want: true},
		"none is measured":           {cond: catalog.Conditions{}, others: []string{"eu"}, want: false},
		"all are measured":           {cond: catalog.Conditions{RTT: onlyEU}, others: []string{"eu"}, want: true},
		"one region is not measured": {cond: catalog.Conditions{RTT: onlyEU}, others: []string{"eu", "us"}, want: false},
		"us is silent, and not probed yet": {
			cond:   catalog.Conditions{RTT: onlyEU, Reach: map[string]catalog.Reach{"us": catalog.Silent}},
			others: []string{"eu", "us"},
			want:   false,
		},
		"us is out": {
			cond:   catalog.Conditions{RTT: onlyEU, Reach: map[string]catalog.Reach{"us": catalog.Out}},
			others: []string{"eu", "us"},
			want:   true,
		},
		"us has lost only its control plane": {
			cond:   catalog.Conditions{RTT: onlyEU, Reach: map[string]catalog.Reach{"us": catalog.ControlPlaneLost}},
			others: []string{"eu", "us"},
			want:   true,
		},
		"the local region is isolated": {cond: catalog.Conditions{Isolated: true}, others: []string{"eu", "us"}, want: true},
	} {
		if got := latenciesKnown(&c.cond, c.others); got != c.want {
			t.Errorf("%s: found %v, expected %v", what, got, c.want)
		}
	}
}
