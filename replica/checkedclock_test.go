package replica

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/machine/maintenancerun"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
	"github.com/federator/federator/test/support/virtualnet"
)

// TestLeadersUseTheCheckedClock sets the clocks of all replicas ahead. Code that reads time.Now instead of the replica's clock then
// sees what it would see on a leader whose machine is behind the majority.
func TestLeadersUseTheCheckedClock(t *testing.T) {
	suite.Full.Require(t)
	for name, play := range map[string]func(*simFederation){
		"a drill lasts as long as planned": func(f *simFederation) {
			f.startDrill(f.node(1, 1), f.regions[1])
			f.wait(10 * time.Second)
			for _, n := range f.running() {
				if d := n.catalog.Drills()[0]; d.State != catalog.DrillRunning {
					f.t.Errorf("after 10 of its 15 s, %s has the drill as %s: %s", n, d.State, d.Detail)
				}
			}
		},
		"a failback waits for its delay": func(f *simFederation) {
			west, east := f.node(1, 1), f.node(2, 1)
			policy := catalog.Policy{Failback: &catalog.Failback{After: new(catalog.Duration(time.Minute))}}
			must.OK(f.t, f.put(west, catalog.ObjectKey{Kind: catalog.KindPolicy, Name: webService.String()}, policy))
			f.wait(2 * time.Second)
			f.split(allPackets, east.home.number)
			f.wait(20 * time.Second)
			f.filters = nil
			f.t.network.SetFilter(func(virtualnet.Packet) bool { return false })
			f.wait(20 * time.Second)
			recovered := func(h catalog.Hold) bool { return h.Region == "r2" && !h.Recovered.IsZero() }
			if holds := west.catalog.Service(webService).Holds; !slices.ContainsFunc(holds, recovered) {
				f.t.Errorf("20 s after the recovery, the holds are %+v", holds)
			}
			// The hold must end before the clocks go back. Otherwise its end would be two hours of simulation away.
			f.wait(time.Minute)
		},
		"a maintenance lasts as long as requested": func(f *simFederation) {
			n := f.node(1, 1)
			spec := maintenance.Spec{Endpoint: n.cluster.endpoint(0).String(), Reason: "test", Until: time.Now().Add(time.Hour)}
			change := &objectapi.Change{}
			change.Kind, change.Name, change.Spec = maintenancerun.Declaration(), "kernel", must.Get(json.Marshal(spec))
			request := &kindspb.ChangeRequest{EndsAfter: durationpb.New(time.Hour)}
			apply := maintenancerun.Objects().Handlers[maintenancerun.KindName].Apply
			must.OK(f.t, apply(context.Background(), n.store(), []*objectapi.Change{change}, request))
			f.wait(time.Second)
			if all := n.catalog.Maintenance(); len(all) != 1 || all[0].Until.Sub(n.now()).Round(time.Minute) != time.Hour {
				f.t.Errorf("at %s, expected an entry for one hour, found %d: %+v", n.now(), len(all), all)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []int{1, 1, 1}, func(f *simFederation) {
				for _, n := range f.running() {
					f.setClock(n, 2*time.Hour)
				}
				f.wait(5 * time.Second)
				play(f)
			})
		})
	}
}
