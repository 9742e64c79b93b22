package drillrun

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/persistent"
)

func TestLedgerHasTheTrafficThatADrillCannotMove(t *testing.T) {
	web := catalog.ServiceName{Namespace: "shop", Name: "web"}
	begun := time.Now()
	for _, c := range []struct {
		name      string
		form      catalog.KeptName
		provider  *catalog.OutsideTraffic
		zone      string
		hold      time.Duration
		lastLeave time.Time
		want      []ledger.Code
	}{
		{name: "the full form", form: catalog.KeptFull},
		{name: "the overflow form", form: catalog.KeptOverflow, want: []ledger.Code{ledger.KeptName}},
		{name: "a tool removed the key", form: catalog.KeptYielded, want: []ledger.Code{ledger.KeyRemoved}},
		{name: "a provider that was told", provider: &catalog.OutsideTraffic{}, hold: time.Hour, lastLeave: begun.Add(time.Second)},
		{name: "one that was told earlier", provider: &catalog.OutsideTraffic{}, hold: time.Hour, lastLeave: begun.Add(-time.Second),
			want: []ledger.Code{ledger.OutsideStays}},
		{name: "one that had no time", provider: &catalog.OutsideTraffic{}, hold: time.Minute, lastLeave: begun.Add(time.Second),
			want: []ledger.Code{ledger.SlowProvider}},
		{name: "a provider and a zone", provider: &catalog.OutsideTraffic{}, zone: "a"},
	} {
		set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: "west-1"}, Endpoints: []catalog.Endpoint{{Zone: "a"}}}
		set.Properties = &catalog.Properties{KeptName: c.form}
		backend := catalog.Backend{Region: "west", Set: set, Health: []catalog.Health{catalog.Healthy}}
		world := &drill.World{
			Services: []*catalog.Service{{Name: web, Backends: []catalog.Backend{backend}}},
			Conditions: &catalog.Conditions{
				Reach:    map[string]catalog.Reach{"west": catalog.Reachable},
				Policies: persistent.Of(map[string]catalog.Policy{web.String(): {OutsideTraffic: c.provider}}),
			},
		}
		d := &catalog.Drill{Scope: catalog.Scope{Region: "west", Zone: c.zone}, Shape: catalog.Shape{Hold: catalog.Duration(c.hold)}}
		watch := newCallersWatch(world, d.Scope, ledger.TimesOf(d, begun))
		watch.world = world
		look := &ledger.Look{At: begun, Conditions: world.Conditions}
		world.NoteCallers(watch.ledger, *d, look)
		watch.notePolls(outside.Polls{LastLeave: map[catalog.ServiceName]time.Time{web: c.lastLeave}})
		// Neither pods that fail later nor a replica that restarts change what has happened.
		backend.Health[0] = catalog.Unhealthy
		world.NoteCallers(watch.ledger, *d, look)
		watch.notePolls(outside.Polls{})

		var e drill.Evidence
		watch.addTo(&e, &callWatch{drill: *d, proof: &proofWatch{}}, workloadName)
		got := slices.DeleteFunc(lists.Map(e.Ledger.Limits, func(l ledger.Limit) ledger.Code { return l.Code }), func(code ledger.Code) bool {
			return !slices.Contains([]ledger.Code{ledger.KeptName, ledger.KeyRemoved, ledger.OutsideStays, ledger.SlowProvider}, code)
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: expected %q, found %q", c.name, c.want, got)
		}
	}
}
