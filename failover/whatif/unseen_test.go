package whatif

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/telemetry/arrivals"
)

type list = arrivalspb.ArrivalList

// seeing gives a world the reports of some sources.
func seeing(reports *list) func(*World) {
	return func(w *World) {
		w.Callers = &ledger.Look{Conditions: w.Conditions, View: arrivals.NewView(reports, callersWindow, arrivals.Residents{})}
	}
}

// reportsOf returns those of all machines of a service, each of which sees the same callers.
func reportsOf(s *catalog.Service, callers ...string) (reports []*arrivalspb.Endpoint) {
	for _, b := range s.Backends {
		for _, e := range b.Set.Endpoints {
			report := &arrivalspb.Endpoint{
				Service: s.Name.String(), Region: b.Region, Cluster: b.Set.Cluster, Id: e.ID, Watched: durationpb.New(time.Hour),
			}
			for _, address := range callers {
				report.Callers = append(report.Callers, &arrivalspb.Caller{Address: address})
			}
			reports = append(reports, report)
		}
	}
	return reports
}

// requireMTLS does so for the last service.
func requireMTLS(w *World) {
	s := w.Services[len(w.Services)-1]
	s.Ports = []catalog.Port{{Number: 80, Protocol: catalog.TCP}}
	w.Conditions.MTLS = map[string]*catalog.MTLS{s.Name.String(): {}}
}

func TestAnalyzeOfOneServiceDoubtsCallsThatNothingSees(t *testing.T) {
	db := func() *catalog.Service { return service("db", sizes{"us": 1}) }
	addSidecars := func(w *World) {
		for _, b := range w.Services[0].Backends {
			b.Set.Endpoints[0].Sidecar = "checkout"
		}
	}
	for name, c := range map[string]struct {
		change func(*World)
		want   string
	}{
		"nothing sees who calls the database": {func(*World) {}, Unknown},
		"its machine sees no such call":       {seeing(&list{Endpoints: reportsOf(db(), "10.9.0.1")}), OK},
		"it requires mTLS":                    {requireMTLS, OK},
		"the service's sidecars report all":   {addSidecars, OK},
	} {
		w := newWorld(demanded(service("checkout", sizes{"us": 1, "eu": 1}), sizes{"us": 10}), db())
		c.change(&w)
		got := Analyze(w, []Outage{{{Region: "us"}}}, shop("checkout"))
		isNamed := strings.Contains(got.GetUnknown()[0], "whether it calls shop/db")
		if verdict := got.GetLosses()[0].GetVerdict(); verdict != c.want || isNamed != (c.want == Unknown) {
			t.Errorf("%s: expected %s, found %s: %q", name, c.want, verdict, got.GetUnknown())
		}
	}
}
