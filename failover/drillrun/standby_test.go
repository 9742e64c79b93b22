package drillrun

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drillrun/testrequests"
	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/test/support/must"
)

// The clients of west fail over to east, whose server is broken. Those of south stay there.
func TestPlanTestsTheStandbyOrSaysThatItHasNot(t *testing.T) {
	broken := httptest.NewServer(http.NotFoundHandler())
	defer broken.Close()
	server := netip.MustParseAddrPort(broken.Listener.Addr().String())
	policy := &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: shop("web").String()},
		Version:   catalog.ObjectVersion{Generation: 1, Region: "west"},
		Spec: must.Get(json.Marshal(catalog.Policy{
			TestRequest: &catalog.TestRequest{Port: uint32(server.Port()), Path: "/"},
		})),
	}
	distances := &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindDistances, Name: "west"},
		Version:   policy.Version,
		Spec:      []byte(`{"rtt": {"east": "20ms", "south": "200ms"}}`),
	}
	for asked, want := range map[string]string{"west": drill.StandbyFails, "east": drill.StandbyFails, "south": drill.StandbyUntested} {
		c := catalog.New(asked, "west")
		for _, region := range []string{"west", "east", "south"} {
			records := []catalog.Record{{Set: &catalog.EndpointSet{
				SetKey:    catalog.SetKey{Cluster: region + "-1", Service: shop("web")},
				Source:    catalog.SourceFile,
				Ports:     []catalog.Port{{Protocol: catalog.TCP, Number: server.Port()}},
				Endpoints: []catalog.Endpoint{{ID: "1", Address: server.Addr(), Weight: 1, Health: catalog.Healthy}},
			}}}
			if region == "west" {
				records = append(records, catalog.Record{Object: policy}, catalog.Record{Object: distances})
			}
			must.OK(t, c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
		}
		r := &Runner{Proposer: Proposer{Catalog: c}, Tests: testrequests.NewSender(c, nil)}
		r.TryFromPods = func(context.Context, catalog.Scope, []string) []*nodespb.Failure { return nil }
		findings := r.TestStandbys(t.Context(), catalog.Drill{ID: "d", Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: "west"}})
		if got := lists.Map(findings, func(f drill.Finding) string { return f.Code }); !slices.Equal(got, []string{want}) {
			t.Errorf("asked in %s: got %v, want %s", asked, findings, want)
		}
	}
}
