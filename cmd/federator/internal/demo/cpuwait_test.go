package demo

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/miekg/dns"
)

const errTooLate = tooLate("30s have passed")

func TestMissedDeadlineFailsUnlessCPUStarvationExplainsIt(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name          string
		f             measurement
		cpuWait       time.Duration
		ok            bool
		wantExcusedBy time.Duration
	}{
		{name: "in time", f: measurement{took: s, limit: 2 * s}, cpuWait: 9 * s, ok: true, wantExcusedBy: 0},
		{name: "late", f: measurement{took: 3 * s, limit: 2 * s}, cpuWait: 0, wantExcusedBy: 0},
		{name: "late by more than the wait for a CPU", f: measurement{took: 4 * s, limit: 2 * s}, cpuWait: s, wantExcusedBy: 0},
		{name: "late by as much as the wait for a CPU", f: measurement{took: 3 * s, limit: 2 * s}, cpuWait: s, ok: true, wantExcusedBy: s},
		{
			name:          "a lookup without an answer",
			f:             measurement{took: s, err: fmt.Errorf("1 of 12000 failed: %w", &net.DNSError{IsTimeout: true})},
			cpuWait:       0,
			wantExcusedBy: 0,
		},
		{
			name:          "a lookup without an answer, during CPU starvation",
			f:             measurement{took: s, err: errTooLate},
			cpuWait:       s,
			ok:            true,
			wantExcusedBy: s,
		},
		{name: "a wrong answer is never excused", f: measurement{took: s, err: badAnswer("SERVFAIL")}, cpuWait: 9 * s, wantExcusedBy: 0},
		{
			name:          "a timeout whose last answer was wrong",
			f:             measurement{took: 9 * s, limit: s, err: fmt.Errorf("%w; last: %w", errTooLate, badAnswer("SERVFAIL"))},
			cpuWait:       9 * s,
			wantExcusedBy: 0,
		},
		{name: "a drill that was refused", f: measurement{took: 9 * s, err: refusal("no majority")}, cpuWait: 9 * s, wantExcusedBy: 0},
	} {
		story := simulatedStory(t)
		story.waits = func(from, to time.Time, _ ...string) time.Duration { return min(tt.cpuWait, to.Sub(from)) }
		story.record(tt.f)
		if f := story.measurements[0]; (failures(story.measurements) == nil) != tt.ok || f.cpuWait != tt.wantExcusedBy {
			t.Errorf("%s: expected ok %t and %v, found %+v", tt.name, tt.ok, tt.wantExcusedBy, f)
		}
	}
}

func TestRunStepWaitsForRecoveryAfterExcusedDelay(t *testing.T) {
	for _, tt := range []struct {
		name       string
		f          measurement
		cpuWait    time.Duration
		recoveries int
		ok         bool
	}{
		{name: "in time", f: measurement{took: 1, limit: 2}, cpuWait: 1, recoveries: 0, ok: true},
		{name: "late but excused", f: measurement{took: 3, limit: 2}, cpuWait: 1, recoveries: 1, ok: true},
		{name: "late", f: measurement{took: 3, limit: 2}, cpuWait: 0, recoveries: 0, ok: false},
	} {
		s := simulatedStory(t)
		recoveries := 0
		s.waits = func(time.Time, time.Time, ...string) time.Duration { return tt.cpuWait }
		err := s.runStep(t.Context(), func(context.Context) error { s.record(tt.f); return nil },
			func(context.Context) bool { recoveries++; return true })
		if (err == nil) != tt.ok || recoveries != tt.recoveries {
			t.Errorf("%s: healed %d times, found %v", tt.name, recoveries, err)
		}
	}
}

// nameserver starts a DNS server whose responses the test provides. It does not respond if that is nil.
func nameserver(t *testing.T, answer func(*dns.Msg) *dns.Msg) string {
	t.Helper()
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &dns.Server{PacketConn: socket, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		if m := answer(question); m != nil {
			_ = w.WriteMsg(m)
		}
	})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = server.ActivateAndServe()
	}()
	t.Cleanup(func() {
		_ = socket.Close()
		<-ended
	})
	return socket.LocalAddr().String()
}

func TestResolveRetriesTimeoutsButNotBadAnswers(t *testing.T) {
	s := simulatedStory(t)
	var asked atomic.Int64
	silentAtFirst := nameserver(t, func(question *dns.Msg) *dns.Msg {
		if asked.Add(1) == 1 {
			return nil
		}
		rr, err := dns.NewRR(question.Question[0].Name + " 5 IN A 127.10.1.1")
		if err != nil {
			t.Error(err)
		}
		answer := new(dns.Msg).SetReply(question)
		answer.Answer = []dns.RR{rr}
		return answer
	})
	if _, err := lookupA(t.Context(), silentAtFirst, dnsName("checkout", s.Lab)); !onlyLate(err) {
		t.Errorf("expected a lookup without an answer to be slow, found %v", err)
	}
	asked.Store(0)
	got, err := s.resolve(t.Context(), &Replica{Name: "a", DNS: silentAtFirst}, "checkout")
	if err != nil || !slices.Equal(got, []string{"127.10.1.1"}) || asked.Load() < 2 {
		t.Errorf("found %v after %d questions: %v", got, asked.Load(), err)
	}
	failed := atomic.Int64{}
	failing := nameserver(t, func(question *dns.Msg) *dns.Msg {
		failed.Add(1)
		return new(dns.Msg).SetRcode(question, dns.RcodeServerFailure)
	})
	_, err = s.resolve(t.Context(), &Replica{Name: "b", DNS: failing}, "checkout")
	if err == nil || onlyLate(err) || !strings.Contains(err.Error(), "SERVFAIL") {
		t.Errorf("expected SERVFAIL, which is not a matter of time, found %v", err)
	}
}

// CPU starvation can excuse timeouts, but never a wrong answer. So a measurement with both must report the wrong answer.
func TestWorstPrefersBadAnswerToTimeouts(t *testing.T) {
	s := simulatedStory(t)
	start := time.Now()
	s.answer("catalog", all, errTooLate)
	s.recordNoFailedLookups(start, "only late")
	recent := s.checkVictimStillServed(start, "only late")
	s.answer("catalog", only("asia-east-1"), badAnswer("SERVFAIL"))
	s.answer("catalog", all, errTooLate)
	s.recordNoFailedLookups(start, "a bad one")
	if f := &s.measurements[0]; f.ok() || !f.onlyLate() {
		t.Errorf("expected lookups that were late to be a matter of time, found %s", f.found())
	}
	if f := &s.measurements[1]; f.ok() || f.onlyLate() || !strings.Contains(f.found(), "asia-east-1: SERVFAIL") {
		t.Errorf("expected the bad answer to count, found %s", f.found())
	}
	if recent.ok() || !recent.onlyLate() {
		t.Errorf("expected lookups that were late to be a matter of time, found %s", recent.found())
	}
	s.answer("catalog", only("eu-central-0"), nil, "127.10.2.11") // not an address of the victim
	if f := s.checkVictimStillServed(start, "without"); f.ok() || f.onlyLate() {
		t.Errorf("expected an answer without the victim to count, found %s", f.found())
	}
}

// storyWithScript returns a story that runs a script in place of federator.
func storyWithScript(t *testing.T, script string) *Story {
	t.Helper()
	s := simulatedStory(t)
	s.starter = child.NewStarter()
	t.Cleanup(s.starter.Close)
	s.binary = filepath.Join(t.TempDir(), "federator")
	if err := os.WriteFile(s.binary, []byte("#!/bin/sh\ncd "+filepath.Dir(s.binary)+"\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	return s
}

// Each script replaces the program, so $2 is the subcommand of "federator drill". untilRecovered combines two scripts: the first runs
// until the story has waited for recovery, which creates the file "healed", and the second after that.
func TestRefusedDrillIsRetriedUnderAnotherName(t *testing.T) {
	const (
		passed         = `case "$2" in report) echo '{"verdict":"passed","outcome":"succeeded","begun":"2026-01-01T00:00:00Z"}';; esac`
		refused        = `case "$2" in report) echo '{"verdict":"open","outcome":"refused","detail":"no word from us-west"}';; esac`
		unsafe         = `case "$2" in start) echo 'federator: the plan of this drill is unsafe: us-west: silent' >&2; exit 1;; esac`
		noPlan         = `case "$2" in plan) echo 'UNSAFE'; exit 3;; esac`
		broken         = `case "$2" in start) echo 'federator: no such thing' >&2; exit 1;; esac`
		untilRecovered = "\n[ -e healed ] || { %s\nexit; }\n%s"
	)
	for _, tc := range []struct {
		name, script string
		id, wantErr  string
		recoveries   int
	}{
		{name: "granted", script: passed, id: "story-1", recoveries: 0},
		{name: "refused once", script: fmt.Sprintf(untilRecovered, refused, passed), id: "story-2", recoveries: 1},
		{name: "unsafe once", script: fmt.Sprintf(untilRecovered, unsafe+"\n"+passed, passed), id: "story-2", recoveries: 1},
		{name: "unsafe by its plan once", script: fmt.Sprintf(untilRecovered, noPlan+"\n"+passed, passed), id: "story-2", recoveries: 1},
		{
			name:       "always refused",
			script:     refused,
			wantErr:    "it did not begin: refused: no word from us-west",
			recoveries: maxRefusals,
		},
		{name: "broken", script: broken, wantErr: "no such thing", recoveries: 0},
	} {
		s := storyWithScript(t, tc.script)
		recoveries := 0
		report, err := s.drill(t.Context(), "/dir/socket", func(context.Context) bool {
			recoveries++
			if err := os.WriteFile(filepath.Join(filepath.Dir(s.binary), "healed"), nil, 0o600); err != nil {
				t.Error(err)
			}
			return true
		})
		switch {
		case tc.wantErr == "" && (err != nil || report.id != tc.id || report.start.IsZero()):
			t.Errorf("%s: expected %s to run, found %+v, %v", tc.name, tc.id, report, err)
		case tc.wantErr != "" && (err == nil || !strings.Contains(err.Error(), tc.wantErr)):
			t.Errorf("%s: expected %q, found %v", tc.name, tc.wantErr, err)
		}
		if recoveries != tc.recoveries || s.drills != tc.recoveries+1 {
			t.Errorf("%s: healed %d times, begun %d", tc.name, recoveries, s.drills)
		}
	}
}

// A report is final if the drill was refused, or has ended with a verdict. "unproven" means that samples are still missing.
func TestDrillReportIsFinal(t *testing.T) {
	begun := time.Now()
	for _, tc := range []struct {
		d    drillReport
		want bool
	}{
		{drillReport{Verdict: "open"}, false},
		{drillReport{Verdict: "open", Begun: begun}, false},
		{drillReport{Verdict: "open", Outcome: "refused"}, true},
		{drillReport{Verdict: "unproven", Outcome: "succeeded", Begun: begun}, false},
		{drillReport{Verdict: "passed", Outcome: "succeeded", Begun: begun}, true},
		{drillReport{Verdict: "failed", Outcome: "aborted", Begun: begun}, true},
	} {
		if got := tc.d.isFinal(); got != tc.want {
			t.Errorf("%+v: isFinal() = %v", tc.d, got)
		}
	}
}

func TestDrillReportIsOnlySlowIfNoLookupFailed(t *testing.T) {
	report := func(verdict, outcome string, lookups, failed, late uint64) *drillReport {
		d := &drillReport{Verdict: verdict, Outcome: outcome}
		d.Totals.Lookups, d.Totals.Failed, d.Totals.Late = lookups, failed, late
		return d
	}
	for _, tc := range []struct {
		d        *drillReport
		ok, slow bool
	}{
		{d: report("passed", "succeeded", 9, 0, 0), ok: true},
		{d: report("failed", "succeeded", 9, 0, 1), slow: true}, // one late lookup
		{d: report("failed", "aborted", 9, 0, 0)},
		{d: report("failed", "succeeded", 9, 1, 1)}, // one lookup has failed too
		{d: report("failed", "stopped", 9, 0, 0)},
		{d: report("passed", "succeeded", 0, 0, 0)}, // without lookups, the report proves nothing
	} {
		if f := tc.d.measurement(); f.ok() != tc.ok || f.onlyLate() != tc.slow {
			t.Errorf("%+v: ok %v, slow %v", tc.d, f.ok(), f.onlyLate())
		}
	}
}
