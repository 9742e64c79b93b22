package service

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/loadpb"
)

func TestTopSaysWhatItDoesNotKnow(t *testing.T) {
	var out strings.Builder
	p := output.NewPrinter(&out)
	showTop(p, &loadpb.TopRequest{By: []string{"region", "caller"}}, &loadpb.TopResponse{
		Region: "west", Omitted: 3, Gaps: []*loadpb.Gap{{Region: "west", Replica: "b", Reason: "does not answer"}, {Region: "south", Reason: "is old"}},
		Rows: []*loadpb.TopRow{
			{Key: &loadpb.Key{Caller: "spiffe://x/ns/shop/sa/web", Region: "west"}, RequestsPerSecond: 20, ErrorsPerSecond: 1, ErrorPercent: 5, LatencySeconds: new(0.012)},
			{Key: &loadpb.Key{Region: "east"}, RequestsPerSecond: 2.5},
		},
	})
	const want = `CALLER    TO    REQUESTS/S  ERRORS/S  ERROR RATE  LATENCY
shop/web  west  20.0        1.0       5.0%        12.0ms
-         east  2.5         0.0       0.0%        -

3 rows with fewer requests are not shown.
Callers are named only for region west. Connect to another region to see its callers.
Latency is unknown where servers do not send the ORCA metric latency_seconds.
Not included: replica b does not answer
Not included: region south is old
`
	if err := p.End(); err != nil || out.String() != want {
		t.Errorf("expected\n%s\nfound %v\n%s", want, err, out.String())
	}
}
