package service

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/telemetry/arrivals"
)

// The agent of region west answers with incomplete data: rows were cut off, a replica and a region are missing, one caller is
// unnamed, and no row has status classes. Each of these gets a note below the table.
func TestTopReportsMissingData(t *testing.T) {
	var out strings.Builder
	p := output.NewPrinter(&out)
	topView{by: []string{"region", "caller"}}.show(p, &loadpb.TopResponse{
		Region: "west", Omitted: 3, Gaps: []*loadpb.Gap{
			{Region: "west", Replica: "b", Reason: "does not answer"},
			{Region: "south", Reason: "is old"},
		},
		Rows: []*loadpb.TopRow{
			{
				Key:               &loadpb.Key{Caller: "spiffe://x/ns/shop/sa/web", Region: "west"},
				RequestsPerSecond: 20,
				ErrorsPerSecond:   1,
				ErrorPercent:      5,
				LatencySeconds:    new(0.012),
			},
			{Key: &loadpb.Key{Region: "east"}, RequestsPerSecond: 2.5},
		},
	})
	const want = `CALLER    TO    REQUESTS/S  ERRORS/S  ERROR RATE  LATENCY
shop/web  west  20.0        1.0       5.0%        12.0ms
-         east  2.5         0.0       0.0%        -

3 rows with fewer requests are not shown.
Callers are named only for region west. Connect to another region to see its callers.
Proxyless gRPC clients report no percentiles, status classes or TLS.
Not included: replica b does not answer
Not included: region south is old
`
	if err := p.End(); err != nil || out.String() != want {
		t.Errorf("expected\n%s\nfound %v\n%s", want, err, out.String())
	}
}

// The response has two rows from Envoys, one from a proxyless client, and one of TCP connections, which gets its own table. With
// the default grouping, the output must fit a terminal, with and without --statuses.
func TestTopShowsGoldenSignalsWithin120Columns(t *testing.T) {
	key := func(service, kind, caller string) *loadpb.Key {
		id := "spiffe://x/ns/shop/sa/" + caller
		return &loadpb.Key{Service: service, DestinationKind: kind, Caller: id, ClientRegion: "eu-central", Region: "eu-central"}
	}
	measured := func(k *loadpb.Key, encryption *loadpb.Encryption) *loadpb.TopRow {
		return &loadpb.TopRow{
			Key: k, RequestsPerSecond: 200, ErrorsPerSecond: 3, ErrorPercent: 1.5, Encryption: encryption,
			Percentiles: &loadpb.Percentiles{P50Seconds: 0.00412, P95Seconds: 0.2071, P99Seconds: 1.26},
			Statuses:    &loadpb.StatusRates{Http_2Xx: 188, Http_4Xx: 10, Http_5Xx: 1, NoResponse: 1, GrpcErrors: 1},
		}
	}
	answer := &loadpb.TopResponse{
		Dropped: []*loadpb.Dropped{{Region: "south", PerSecond: 12}},
		Gaps:    []*loadpb.Gap{{Region: "north", Reason: "does not answer"}},
		Rows: []*loadpb.TopRow{
			measured(key("shop/checkout", "federated", "frontend"), &loadpb.Encryption{EncryptedPercent: 99.99, PlaintextPercent: 0.01}),
			measured(key("shop/checkout", "local", "frontend"), &loadpb.Encryption{PlaintextPercent: 100}),
			{Key: key("shop/checkout", "federated", "proxyless"), RequestsPerSecond: 5},
			{Key: key("shop/db", "federated", "checkout"), Tcp: &loadpb.TCPRates{
				OpenConnections: 8, ConnectionsPerSecond: 2, FailuresPerSecond: 0.5, SentBytesPerSecond: 999.7, ReceivedBytesPerSecond: 25e6,
				Encryption: &loadpb.Encryption{EncryptedPercent: 75, UnknownPercent: 25},
			}},
		},
	}
	const tcpTableAndNotes = `
SERVICE  CALLER         FROM        TO          OPEN  CONNECTS/S  FAILURES/S  SENT/S  RECEIVED/S  TLS
shop/db  shop/checkout  eu-central  eu-central  8.0   2.0         0.5         1.0kB   25MB        all

Proxyless gRPC clients report no percentiles, status classes or TLS.
Not included: region south dropped 12.0 requests and connections a second at its limits, for any service
Not included: region north does not answer
`
	// 99.99 % of TLS must not be rounded to "all", and traffic of unknown encryption is ignored.
	for _, test := range []struct {
		statuses bool // the flag --statuses
		want     string
	}{
		{
			statuses: false,
			want: `SERVICE               CALLER          FROM        TO          REQUESTS/S  ERRORS/S  ERROR RATE  P50    P95    P99   TLS
shop/checkout         shop/frontend   eu-central  eu-central  200.0       3.0       1.5%        4.1ms  207ms  1.3s  99%
shop/checkout(local)  shop/frontend   eu-central  eu-central  200.0       3.0       1.5%        4.1ms  207ms  1.3s  none
shop/checkout         shop/proxyless  eu-central  eu-central  5.0         0.0       0.0%        -      -      -     -
`,
		},
		{
			statuses: true,
			want: `SERVICE               CALLER          FROM        TO          REQUESTS/S  2XX    3XX   4XX   5XX   NO RESP  GRPC ERR
shop/checkout         shop/frontend   eu-central  eu-central  200.0       94.0%  0.0%  5.0%  0.5%  0.5%     0.5%
shop/checkout(local)  shop/frontend   eu-central  eu-central  200.0       94.0%  0.0%  5.0%  0.5%  0.5%     0.5%
shop/checkout         shop/proxyless  eu-central  eu-central  5.0         -      -     -     -     -        -
`,
		},
	} {
		var out strings.Builder
		p := output.NewPrinter(&out)
		topView{by: []string{"service", "caller", "client-region", "region"}, statuses: test.statuses}.show(p, answer)
		if err := p.End(); err != nil || out.String() != test.want+tcpTableAndNotes {
			t.Errorf("expected\n%s\nfound %v\n%s", test.want+tcpTableAndNotes, err, out.String())
		}
		for line := range strings.SplitSeq(out.String(), "\n") {
			if len(line) > 120 {
				t.Errorf("found a line of %d columns, want at most 120: %s", len(line), line)
			}
		}
	}
}

func TestTopShowsRefusalsAndBrokenResponsesApart(t *testing.T) {
	key := &loadpb.Key{Service: "shop/api", Caller: "spiffe://x/ns/shop/sa/web", Cause: "denied", Rule: "the rule"}
	answer := &loadpb.TopResponse{
		Rows: []*loadpb.TopRow{{
			Key: key, RequestsPerSecond: 10, ErrorsPerSecond: 2, ErrorPercent: 20, RefusedPerSecond: 7,
			Statuses: &loadpb.StatusRates{Http_2Xx: 1, Broken: 2, Refused: 7},
		}},
		Causes: []*loadpb.TopRow{{Key: key, RequestsPerSecond: 7}},
	}
	const note = "\nRefused: 7.0/s from shop/web to shop/api: denied by an access policy (the rule)\n"
	// Of ten requests a second, the two broken ones are errors and the seven refused ones are not.
	for _, test := range []struct {
		statuses bool // the flag --statuses
		want     string
	}{
		{
			statuses: false,
			want: `SERVICE   REQUESTS/S  ERRORS/S  ERROR RATE  REFUSED/S  P50  P95  P99  TLS
shop/api  10.0        2.0       20.0%       7.0        -    -    -    -
`,
		},
		{
			statuses: true,
			want: `SERVICE   REQUESTS/S  2XX    3XX   4XX   5XX   NO RESP  GRPC ERR  BROKE OFF  REFUSED
shop/api  10.0        10.0%  0.0%  0.0%  0.0%  0.0%     0.0%      20.0%      70.0%
`,
		},
	} {
		var out strings.Builder
		p := output.NewPrinter(&out)
		topView{by: []string{"service"}, statuses: test.statuses}.show(p, answer)
		if err := p.End(); err != nil || out.String() != test.want+note {
			t.Errorf("expected\n%s\nfound %v\n%s", test.want+note, err, out.String())
		}
	}
}

func TestEachTableOfConnectionsHasATitle(t *testing.T) {
	var out strings.Builder
	p := output.NewPrinter(&out)
	list := &arrivalspb.ArrivalList{
		Endpoints: []*arrivalspb.Endpoint{{Service: "shop/web", Callers: []*arrivalspb.Caller{{Address: "10.0.0.7"}}}},
		Pods:      []*arrivalspb.Client{{Service: "shop/web", Caller: "shop/cart", Open: 1}},
	}
	showConnections(p, list, arrivals.CallsOf(list.Endpoints...))
	if err := p.End(); err != nil || strings.Count(out.String(), ":\nSERVICE ") != 2 {
		t.Errorf("found %v\n%s", err, &out)
	}
}
