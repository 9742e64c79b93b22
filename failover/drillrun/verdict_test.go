package drillrun

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/test/support/suite"
)

// answer is what a server does to a call, as its caller's Envoy counts it.
type answer struct {
	name    string
	tcp     bool
	cause   signals.Cause
	counts  signals.Counts
	latency time.Duration
}

// misbehaviours has all that a server can do to a call, except to answer it with the wrong content. Only a test request sees that.
var misbehaviours = []answer{
	{name: "301", counts: signals.Counts{Status3xx: 1}},
	{name: "400 to 499", counts: signals.Counts{Status4xx: 1}},
	{name: "a chosen error status", cause: signals.ErrorStatus, counts: signals.Counts{Status4xx: 1, Errors: 1}},
	{name: "503", cause: signals.ServerError, counts: signals.Counts{Status5xx: 1, Errors: 1}},
	{name: "a gRPC error", cause: signals.GRPCError, counts: signals.Counts{Status2xx: 1, GRPCErrors: 1, Errors: 1}},
	{name: "a denial by a policy", cause: signals.Denied, counts: signals.Counts{Status4xx: 1}},
	{name: "a rate limit", cause: signals.RateLimited, counts: signals.Counts{Status4xx: 1}},
	{name: "no route", cause: signals.NoRoute, counts: signals.Counts{Status4xx: 1}},
	{name: "a refused connection", cause: signals.ConnectionRefused, counts: signals.Counts{Status5xx: 1, Errors: 1}},
	{name: "a dropped connection", cause: signals.ConnectTimeout, counts: signals.Counts{Status5xx: 1, Errors: 1}},
	{name: "a wrong certificate", cause: signals.TLSUntrusted, counts: signals.Counts{Status5xx: 1, Errors: 1}},
	{name: "a reset", cause: signals.Reset, counts: signals.Counts{Status5xx: 1, Errors: 1}},
	{name: "a cut body", cause: signals.BrokenResponse, counts: signals.Counts{Status2xx: 1, Errors: 1}},
	{name: "a stalled body", cause: signals.Cancelled, counts: signals.Counts{Status2xx: 1}},
	{name: "a hang", cause: signals.NoAnswer, counts: signals.Counts{NoResponse: 1, Errors: 1}},
	{name: "a hang with an impatient caller", cause: signals.CallerLeft, counts: signals.Counts{NoResponse: 1}},
	{name: "a hang with a caller that waits for ever"},
	{name: "a slow answer", counts: signals.Counts{Status2xx: 1}, latency: 3 * time.Second},
	{name: "a closed TCP connection", tcp: true, cause: signals.Closed, counts: signals.Counts{Connections: 1, Failures: 1}},
	{name: "a TCP connection without an answer", tcp: true, counts: signals.Counts{Connections: 1, BytesSent: 100}},
	{name: "a TCP connection without a greeting", tcp: true, cause: signals.NobodySpoke, counts: signals.Counts{Connections: 1}},
}

var (
	success    = answer{counts: signals.Counts{Status2xx: 1}, latency: 20 * time.Millisecond}
	tcpSuccess = answer{tcp: true, counts: signals.Counts{Connections: 1, BytesSent: 100, BytesReceived: 100}}
	notFound   = answer{counts: signals.Counts{Status4xx: 1}, latency: 20 * time.Millisecond}
)

// rehearsal is a drill of us-west, as its leader sees it. The standby eu-central has no clients.
type rehearsal struct {
	wholeRegion bool
	hold        time.Duration
	// rate is the number of reported calls in a second. lookups and tests say whether there are plain clients, and test requests.
	rate           int
	lookups, tests bool
	// routine is the share of the calls that always get a 404.
	routine float64
	// From the time since until, both counted from the start of the drill, a share of the calls gets the bad answer.
	bad          answer
	share        float64
	since, until time.Duration
	// waits is what the caller has in progress at the standby, in each second of the hold.
	waits signals.Saturation

	random *rand.Rand
	began  time.Time
}

func (r *rehearsal) CanReach(*catalog.Service, *catalog.Conditions) bool { return r.tests }

func (r *rehearsal) Samples(since, until time.Time) (samples []calljudge.Sample) {
	for at := since; r.tests && at.Before(until); at = at.Add(250 * time.Millisecond) {
		s := calljudge.Sample{Target: calljudge.Target{Service: shop("checkout"), Kind: signals.Federated}, Caller: calljudge.TestCaller, Calls: 1}
		if r.isBad(at) {
			s.Failed = 1
		}
		samples = append(samples, s)
	}
	return samples
}

func (r *rehearsal) isBad(at time.Time) bool {
	return at.Sub(r.began) >= r.since && at.Sub(r.began) < r.until && r.random.Float64() < r.share
}

// report sends the golden signals of the last interval.
func (r *rehearsal) report(to *loadreport.Service) {
	rows := map[signals.Key]*signals.Counts{}
	for ago := signals.ReportInterval; ago > 0; ago -= time.Second {
		at, region := time.Now().Add(-ago), "us-west"
		if since := at.Sub(r.began); since >= 0 && since < r.hold {
			region = "eu-central"
		}
		for range r.rate {
			a, protocol := success, signals.HTTP
			switch {
			case r.isBad(at):
				a = r.bad
			case r.bad.tcp:
				a = tcpSuccess
			case r.random.Float64() < r.routine:
				a = notFound
			}
			if a.tcp {
				protocol = signals.TCP
			}
			key := signals.Key{
				Service: shop("checkout"), Version: shop("checkout"), Locality: catalog.Locality{Region: region}, Cluster: region + "-1",
				Kind: signals.Federated, Protocol: protocol, Cause: a.cause,
			}
			if rows[key] == nil {
				rows[key] = &signals.Counts{}
			}
			rows[key].Add(a.counts)
			if a.latency > 0 {
				rows[key].Latency.Add(a.latency, 1)
			}
		}
	}
	report := signals.Report{Caller: workload("front"), ClientRegion: "us-west"}
	for key, counts := range rows {
		report.Rows = append(report.Rows, signals.Row{Key: key, Counts: *counts})
	}
	to.ReceiveGolden(report)
}

// look returns the clients' reports, and those of machines that see their only caller follow the drill at once.
func (r *rehearsal) look(store *loadreport.Store) arrivals.View {
	const window = 6 * time.Second
	list := &arrivalspb.ArrivalList{}
	list.Clients, _ = calljudge.Clients(store, window, false)
	for region, idle := range map[string]time.Duration{"us-west": time.Since(r.began), "eu-central": 0} {
		list.Endpoints = append(list.Endpoints, &arrivalspb.Endpoint{
			Service: "shop/checkout", Region: region, Cluster: region + "-1", Id: "1", Watched: durationpb.New(time.Hour),
			Callers: []*arrivalspb.Caller{{Address: "10.0.0.1", Idle: durationpb.New(idle)}},
		})
	}
	return arrivals.NewView(list, window, arrivals.Residents{})
}

// run returns the report of the drill.
func (r *rehearsal) run() drill.Report {
	const before = time.Minute
	time.Sleep(time.Duration(r.random.IntN(5)) * time.Second)
	load := loadreport.NewService(loadreport.Config{Store: loadreport.NewStore(), Region: "us-west", Metrics: prometheus.NewRegistry()})
	r.began = time.Now().Add(before + time.Duration(r.random.IntN(5))*time.Second)
	v := standing(catalog.DrillRunning)
	v.Begun = r.began
	v.Shape = catalog.Shape{Hold: catalog.Duration(r.hold)}
	if !r.wholeRegion {
		v.Scope.Service = shop("checkout")
	}
	checkout := &catalog.Service{Name: shop("checkout")}
	for _, region := range []string{"eu-central", "us-west"} {
		set := &catalog.EndpointSet{
			SetKey:    catalog.SetKey{Cluster: region + "-1", Service: checkout.Name},
			Endpoints: []catalog.Endpoint{{ID: "1", Health: catalog.Healthy}},
		}
		checkout.Backends = append(checkout.Backends, catalog.Backend{Region: region, Set: set})
	}
	world := func(region string) whatif.World {
		return whatif.World{Services: []*catalog.Service{checkout}, Conditions: &catalog.Conditions{Region: region}}
	}
	var w *callWatch
	for second := 1; w == nil || !w.complete; second++ {
		time.Sleep(time.Second)
		if second%5 == 0 {
			r.report(load)
		}
		elapsed := time.Since(r.began)
		if elapsed > 0 && elapsed < r.hold {
			row := signals.SaturationRow{Kind: signals.Federated, Service: checkout.Name, Version: checkout.Name, Saturation: r.waits}
			row.Locality.Region = "eu-central"
			load.ReceiveSaturation(workload("front"), "us-west", false, []signals.SaturationRow{row})
		}
		if elapsed == 0 {
			w = newCallWatch(load.Store, r, world("us-west"), &v, nil, r.began)
			all := &drill.World{Services: w.world.Services, Conditions: w.world.Conditions}
			w.callers = newCallersWatch(all, v.Scope, ledger.TimesOf(&v.Drill, r.began))
			w.callers.world = all
		}
		if elapsed >= 0 && elapsed < r.hold {
			w.callers.ledger.Note(&ledger.Look{At: time.Now(), Conditions: w.world.Conditions, View: r.look(load.Store)}, w.world.Services)
		}
		if elapsed >= r.hold {
			v.State = catalog.DrillEnded
			v.Outcome = catalog.OutcomeSucceeded
		}
		if w != nil {
			w.advance(&v, time.Time{}, time.Now())
		}
	}
	bucket := catalog.SampleBucket{Requests: catalog.RequestCounts{Total: uint64(r.rate)}}
	if r.lookups {
		bucket.Lookups = 10
	}
	standby := newCallWatch(loadreport.NewStore(), noTests{}, world("eu-central"), &v, nil, time.Now())
	standby.complete = true
	samples := func(region string, b catalog.SampleBucket) catalog.DrillSamples {
		return catalog.DrillSamples{Region: region, Start: r.began, Step: catalog.Duration(time.Second), Buckets: []catalog.SampleBucket{b}}
	}
	return drill.MakeReport(drill.Story{
		Drill:    v,
		Samples:  []catalog.DrillSamples{samples("eu-central", catalog.SampleBucket{}), samples("us-west", bucket)},
		Evidence: map[string]*drill.Evidence{"eu-central": new(standby.result(workloadName)), "us-west": new(w.result(workloadName))},
		Regions:  []string{"eu-central", "us-west"},
		Now:      time.Now(),
	})
}

func rehearse(t *testing.T, r rehearsal, seed int) (report drill.Report) {
	r.random = rand.New(rand.NewPCG(uint64(seed), 1))
	synctest.Test(t, func(*testing.T) { report = r.run() })
	return report
}

// Each seed runs one drill in which the servers misbehave, and the same one in which they do not.
func TestDrillPassesOnlyIfSuccessfulCallsContinue(t *testing.T) {
	seeds := 2 * len(misbehaviours)
	if suite.Full.Selected() {
		seeds = 1000
	}
	for seed := range seeds {
		random := rand.New(rand.NewPCG(uint64(seed), 98))
		r := rehearsal{
			wholeRegion: random.IntN(2) == 0,
			hold:        time.Duration(20+random.IntN(60)) * time.Second,
			rate:        []int{0, 10, 20, 50}[random.IntN(4)],
			routine:     []float64{0, 0, 0.2}[random.IntN(3)],
			bad:         misbehaviours[seed%len(misbehaviours)],
			share:       []float64{1, 1, 0.5}[random.IntN(3)],
		}
		r.tests, r.lookups = r.rate == 0, r.rate == 0 || random.IntN(2) == 0
		r.until = r.hold
		switch isInvisible := r.rate > 0 && r.bad.counts.Requests()+r.bad.counts.Failures == 0 && r.bad.cause == ""; {
		case isInvisible: // such calls are noticed only by the lack of others
			r.share = 1
		case random.IntN(3) == 0: // the scope has suffered while it was idle
			r.since = r.hold + time.Duration(random.IntN(30))*time.Second
			r.until = time.Hour
		}
		description := fmt.Sprintf("seed %d, %s: %+v", seed, r.bad.name, r)
		if report := rehearse(t, r, seed); report.Verdict == drill.Passed {
			t.Errorf("%s: the drill has passed: %v", description, report.Why)
		}
		r.share = 0
		if report := rehearse(t, r, seed); report.Verdict != drill.Passed {
			t.Errorf("%s: with good servers, the drill is %s: %v", description, report.Verdict, report.Why)
		}
	}
}

func TestDrillWithoutSuccessfulCallsIsUnproven(t *testing.T) {
	for want, r := range map[string]rehearsal{
		"no client reports whether its calls succeed":  {lookups: true},
		"but none of its calls succeeded":              {rate: 10, bad: notFound, share: 1, since: -time.Hour, until: time.Hour},
		"no call succeeded while the traffic was away": {rate: 10, wholeRegion: true, share: 1, until: time.Hour},
	} {
		r.hold = 30 * time.Second
		report := rehearse(t, r, 1)
		if report.Verdict != drill.Unproven || !slices.ContainsFunc(report.Why, func(why string) bool { return strings.Contains(why, want) }) {
			t.Errorf("expected unproven and %q, found %s: %v", want, report.Verdict, report.Why)
		}
	}
}
