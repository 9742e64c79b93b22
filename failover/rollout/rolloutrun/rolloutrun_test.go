package rolloutrun

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/peering/membership"
)

var (
	checkout = traffic.Name{Namespace: "shop", Name: "checkout"}
	v2       = traffic.Name{Namespace: "shop", Name: "v2"}
	noon     = time.Unix(1e9, 0)
	aborted  = canary.Ballot{Abort: &canary.Abort{State: canary.Aborted, At: noon}}
)

func record(kind catalog.ObjectKind, name, region string, spec any) catalog.Record {
	data, _ := json.Marshal(spec)
	key := catalog.ObjectKey{Kind: kind, Name: canary.ObjectName(name, region)}
	return catalog.Record{Object: &catalog.Object{ObjectKey: key, Version: catalog.ObjectVersion{Generation: 1, Region: region}, Spec: data}}
}

// rolloutRecords returns a rollout that west has started, and the same ballot for west and east.
func rolloutRecords(service string, sequence uint64, b canary.Ballot) []catalog.Record {
	name, id, members := traffic.Name{Namespace: "shop", Name: service}, fmt.Sprint(service, sequence), []string{"east", "west"}
	spec := canary.Spec{Strategy: canary.Strategy{Service: service, To: v2.Name, Regions: members}}.WithDefaults()
	all := []catalog.Record{record(catalog.KindRolloutRun, id, "west", canary.Rollout{ID: id, Service: name, From: name, Sequence: sequence, Spec: spec, Members: members, Region: "west"})}
	for _, b.Region = range members {
		b.Rollout, b.Service, b.Sequence = id, name, sequence
		all = append(all, record(catalog.KindRolloutBallot, id, b.Region, b))
	}
	return all
}

func catalogOf(t *testing.T, records ...[]catalog.Record) *catalog.Catalog {
	t.Helper()
	c := catalog.New("west", "west")
	if err := c.Reset(catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: slices.Concat(records...)}, noon); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestARegionRetiresOnlyOldRolloutsThatItIsResponsibleFor(t *testing.T) {
	active := record(catalog.KindActiveBackend, checkout.String(), "west", canary.Active{Service: checkout, Backend: v2, Rollout: "checkout1", Sequence: 1})
	c := catalogOf(t, []catalog.Record{active}, rolloutRecords("cart", 1, aborted),
		rolloutRecords("checkout", 1, aborted), rolloutRecords("checkout", 2, aborted), rolloutRecords("checkout", 1+canary.Retained, aborted))
	const own, others = "rollout-ballot/checkout1@west rollout-run/checkout1@west", "rollout-ballot/checkout1@east"
	for name, tt := range map[string]struct {
		region      string
		members     []string
		isAuthority bool
		want        string
	}{
		"the region that started it":         {"west", []string{"east", "west"}, true, own},
		"another region":                     {"east", []string{"east", "west"}, false, others},
		"the authority after a removal":      {"west", []string{"west"}, true, others + " " + own},
		"an ordinary region after a removal": {"west", []string{"west"}, false, own},
	} {
		if got := fmt.Sprint(retired(c, tt.region, tt.members, tt.isAuthority)); got != "["+tt.want+"]" {
			t.Errorf("%s: expected %s, found %s", name, tt.want, got)
		}
	}
}

func TestMetricsCountLatestRolloutsAndNameTheirHolds(t *testing.T) {
	holding := canary.Ballot{Granted: noon, Hold: canary.Hold{Code: canary.HoldFewRequests}}
	ended := holding
	ended.Abort = aborted.Abort
	r := &Runner{Members: &membership.Members{}, Catalog: catalogOf(t, rolloutRecords("checkout", 1, aborted), rolloutRecords("checkout", 2, holding), rolloutRecords("cart", 1, ended))}
	r.Members.Self.Region = "west"
	registry := prometheus.NewPedanticRegistry()
	if err := r.Register(registry); err != nil {
		t.Fatal(err)
	}
	families, err := registry.Gather()
	var found []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if value := m.GetGauge().GetValue(); value > 0 {
				line := family.GetName()
				for _, label := range m.GetLabel() {
					line += " " + label.GetValue()
				}
				found = append(found, fmt.Sprint(line, " ", value))
			}
		}
	}
	want := []string{"federator_rollout_holding shop/checkout few-requests 1", "federator_rollout_services aborted 1", "federator_rollout_services running 1"}
	if err != nil || !slices.Equal(found, want) {
		t.Errorf("expected %q, found %q and %v", want, found, err)
	}
}

func TestABaselineHasNoReportsAboutAnotherVersion(t *testing.T) {
	began, ended := noon.Add(-time.Hour), noon.Add(reportDelay)
	for name, tt := range map[string]struct {
		state   canary.State
		to      string
		percent int32
		want    time.Time
	}{
		"after the last step began":         {canary.Finished, "v2", 100, began.Add(reportDelay)},
		"after a promotion from 5 %":        {canary.Finished, "v2", 5, ended},
		"after the region was left out":     {canary.Finished, "v2", 0, ended},
		"after a failed return to itself":   {canary.RolledBack, "checkout", 100, ended},
		"a failed version has its own name": {canary.RolledBack, "v2", 100, time.Time{}},
	} {
		v := &canary.View{Rollout: canary.Rollout{Service: checkout, Members: []string{"west"}}, State: tt.state, Ballots: []canary.Ballot{{Granted: began, Final: &canary.Final{At: noon}}}}
		v.Spec.To = tt.to
		if tt.percent > 0 {
			v.Ballots[0].Steps = []canary.Step{{Percent: tt.percent, Started: began}}
		}
		if tt.state != canary.Finished {
			v.Abort = aborted.Abort
		}
		if got := stableSince(canary.History{Rollouts: []*canary.View{v}}, "west"); !got.Equal(tt.want) {
			t.Errorf("%s: expected %s, found %s", name, tt.want, got)
		}
	}
}

func TestAPlanWarnsIfItsServiceIsTheBackendOfAnother(t *testing.T) {
	histories := []canary.History{{Active: canary.Active{Service: checkout, Backend: v2}}, {Active: canary.Active{Service: v2, Backend: v2}}}
	ro := &canary.Rollout{Service: v2, Spec: canary.Spec{Strategy: canary.Strategy{To: "v3"}}}
	if got := parentWarnings(ro, histories); len(got) != 1 || !strings.Contains(got[0], "rollout start shop/checkout --to shop/v3") {
		t.Errorf("found %q", got)
	}
}
