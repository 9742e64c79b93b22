package service

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/loadpb"
)

// Requests to shop/web hang, shop/api has a nearly full circuit breaker, and shop/old reports no saturation. Region east covers
// only a part of the window. The notes always appear, and --saturation also has a table of its own.
func TestTopShowsSaturationAndShortPeriods(t *testing.T) {
	hanging := &loadpb.TopRow{Key: &loadpb.Key{Service: "shop/web"}, Saturation: &loadpb.Saturation{
		OpenRequests: 100, WaitingRequests: 100, HangingRequests: 100, LongestWaitSeconds: 75.5,
	}}
	full := &loadpb.TopRow{Key: &loadpb.Key{Service: "shop/api"}, RequestsPerSecond: 4, Saturation: &loadpb.Saturation{
		OpenRequests: 9, QueuedRequests: new(0.0), OpenConnections: new(10.0), RetriesPerSecond: new(0.5), EjectedEndpoints: new(uint32(1)),
		Breaker: &loadpb.BreakerUse{Limit: "maxConnections", Used: 999, Allowed: 1000, Percent: 99.9},
	}}
	answer := &loadpb.TopResponse{
		Rows:      []*loadpb.TopRow{hanging, full, {Key: &loadpb.Key{Service: "shop/old"}, RequestsPerSecond: 1}},
		Saturated: []*loadpb.TopRow{hanging, full},
		Periods:   []*loadpb.Period{{Region: "west"}, {Region: "east", Covered: durationpb.New(10 * time.Second), Reason: "it is old"}},
	}
	const notes = `shop/web: its servers have stopped answering, and requests have waited for 1m15s or longer.
shop/api: a client has used 99% of circuitBreaker.maxConnections; a client has ejected 1 of its endpoints.
`
	const period = "Only the last 10s of region east are included: it is old.\n"
	// Only the end of the output is compared.
	for _, test := range []struct {
		saturation bool // the flag --saturation
		want       string
	}{
		{
			saturation: false,
			want:       notes + "Pass --saturation to see open requests, circuit breakers and ejections.\n" + period,
		},
		{
			saturation: true,
			want: `SERVICE   OPEN   WAITING  LONGEST  QUEUED  CONNS  BREAKER  LIMIT                OVERFLOWS/S  RETRIES/S  EJECTED
shop/web  100.0  100.0    1m15s    -       -      -        -                    0.0          -          -
shop/api  9.0    0.0      0s       0.0     10.0   99%      maxConnections=1000  0.0          0.5        1
shop/old  -      -        -        -       -      -        -                    -            -          -

LONGEST, BREAKER and EJECTED are the peaks of one client. The other columns are means, summed over the clients.
Saturation is unknown where no client has reported it.
` + notes + period,
		},
	} {
		var out strings.Builder
		p := output.NewPrinter(&out)
		topView{by: []string{"service"}, saturation: test.saturation}.show(p, answer)
		if err := p.End(); err != nil || !strings.HasSuffix(out.String(), test.want) {
			t.Errorf("expected\n%s\nfound %v\n%s", test.want, err, out.String())
		}
	}
}
