package rolloutrun

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/loadreport"
)

// server says what becomes of a version's requests, in percent. The others succeed.
type server struct{ notFound, denied, hangs uint64 }

// envoy simulates the reports of an Envoy whose callers send 200 requests a second, and never give up.
type envoy struct {
	to      *loadreport.Service
	waiting map[traffic.Name]uint64
}

// second reports the requests of one second to a version.
func (e *envoy) second(version traffic.Name, s server, requests uint64) {
	hanging := requests * s.hangs / 100
	e.waiting[version] += hanging
	key := loadreport.Key{
		Caller: "web", Kind: loadreport.Waiting, ClientRegion: "west", Service: catalog.ServiceName(checkout),
		Version: catalog.ServiceName(version),
	}
	if e.waiting[version] > 0 {
		e.to.ReceiveSignals(loadreport.Rows{{Key: key, Counts: loadreport.Counts{Requests: e.waiting[version]}}})
	}
	answered := requests - hanging
	if answered == 0 {
		return
	}
	key.Kind = loadreport.Envoy
	e.to.Store.Add(time.Now(), loadreport.Row{Key: key, Counts: loadreport.Counts{Requests: answered, Covered: answered}})
	golden := signals.Key{
		Service: key.Service, Version: key.Version, Locality: catalog.Locality{Region: "west"}, Cluster: "west-1",
		Kind: signals.Federated, Protocol: signals.HTTP,
	}
	notFound, denied := requests*s.notFound/100, requests*s.denied/100
	rows := []signals.Row{{Key: golden, Counts: signals.Counts{Status2xx: answered - notFound - denied, Status4xx: notFound}}}
	rows[0].Latency.Add(time.Millisecond, answered-denied)
	if denied > 0 {
		golden.Cause = signals.Denied
		rows = append(rows, signals.Row{Key: golden, Counts: signals.Counts{Status4xx: denied}})
	}
	e.to.ReceiveGolden(signals.Report{Caller: "web", ClientRegion: "west", Rows: rows})
}

func TestRolloutJudgesCallsThatAreNoErrors(t *testing.T) {
	const passes = "passes"
	for name, test := range map[string]struct {
		percent      uint64
		stable, next server
		// streams are open throughout, and move with the traffic.
		streams uint64
		blocked bool
		want    string
	}{
		"only 404":                     {percent: 50, next: server{notFound: 100}, want: "4xx status"},
		"only 404, blue-green":         {percent: 100, next: server{notFound: 100}, want: "4xx status"},
		"404 on one path":              {percent: 50, next: server{notFound: 10}, want: "4xx status"},
		"404 on one path, blue-green":  {percent: 100, next: server{notFound: 10}, want: "4xx status"},
		"denied by its own policy":     {percent: 50, next: server{denied: 100}, want: "denied by an access policy"},
		"routine 404":                  {percent: 50, stable: server{notFound: 70}, next: server{notFound: 75}, want: passes},
		"routine 404, blue-green":      {percent: 100, stable: server{notFound: 70}, next: server{notFound: 75}, want: passes},
		"hangs":                        {percent: 50, next: server{hangs: 100}, want: "waiting for an answer"},
		"hangs, blue-green":            {percent: 100, next: server{hangs: 100}, want: "waiting for an answer"},
		"hangs on one path":            {percent: 50, next: server{hangs: 10}, want: "waiting for an answer"},
		"hangs on one path, at 100 %":  {percent: 100, next: server{hangs: 10}, want: "waiting for an answer"},
		"hangs, and blocks its caller": {percent: 50, blocked: true, want: "waiting for an answer"},
		"blocks its caller at 100 %":   {percent: 100, blocked: true, want: "waiting for an answer"},
		"streams":                      {percent: 50, streams: 5000, want: passes},
		"streams, blue-green":          {percent: 100, streams: 5000, want: passes},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newLastStep(t, 0)
				e := &envoy{waiting: map[traffic.Name]uint64{checkout: test.streams}}
				e.to = loadreport.NewService(loadreport.Config{Store: s.Load, Region: "west", Metrics: prometheus.NewRegistry()})
				for range 60 {
					time.Sleep(time.Second)
					e.second(checkout, test.stable, 200)
				}
				time.Sleep(time.Second)
				s.view.Spec.Interval = traffic.Duration(10 * time.Second)
				ballot := s.view.Ballot("west")
				ballot.Baseline = s.baseline(s.view, time.Now())
				ballot.Steps = []canary.Step{{Number: 1, Percent: int32(test.percent), Started: time.Now()}}
				e.waiting[v2] = test.streams * test.percent / 100
				e.waiting[checkout] -= e.waiting[v2]
				perPercent := uint64(2)
				if test.blocked { // the only caller waits for its first request, and sends no other
					e.waiting[v2] = 1
					ballot.Baseline.Waiting = 1 // it always had a request in progress
					perPercent = 0
				}
				var j rollout.Judgement
				for i := 0; i < 300 && j.Verdict == ""; i++ {
					time.Sleep(time.Second)
					e.second(checkout, test.stable, perPercent*(100-test.percent))
					e.second(v2, test.next, perPercent*test.percent)
					o := s.observe(s.view, time.Now())
					o.Healthy, o.Endpoints = 1, 1
					s.measureOutage(s.outageTimer, s.view, &o, s.founded, time.Now())
					j = rollout.Judge(s.view.Spec, o)
				}
				passed, failed := j.Verdict == canary.Passed, j.Verdict == canary.Failed
				if test.want == passes && !passed || test.want != passes && !(failed && strings.Contains(j.Reason, test.want)) {
					t.Errorf("want %q, got the verdict %q: %s", test.want, j.Verdict, j.Reason)
				}
			})
		})
	}
}
