package whatif

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
)

func TestAnalyzeListsTheServicesThatNothingProtects(t *testing.T) {
	w := newWorld(service("checkout", sizes{"asia": 1, "eu": 1}))
	db := &arrivalspb.Unexported{Service: "shop/db", Region: "us", Cluster: "us-1"}
	w.Graph.Unexported = []*arrivalspb.Unexported{db, db}
	got := Analyze(w, []Outage{{{Region: "us"}}}, catalog.ServiceName{})
	if loss := got.GetLosses()[0]; loss.Verdict != Unknown || loss.UnknownCount != 1 || !strings.Contains(got.GetUnknown()[0], "shop/db") {
		t.Errorf("found %v", got)
	}
	if got := Analyze(w, []Outage{{{Region: "us"}}}, shop("checkout")); got.GetLosses()[0].Verdict != OK {
		t.Errorf("for another service, found %v", got)
	}
}
