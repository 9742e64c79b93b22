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

// A measurement that missed its limit still passes if a process waited for a CPU (cpuWait) at least as long as the excess. That
// excuses only lateness, and never a wrong answer or a refusal.
func TestMissedDeadlineFailsUnlessCPUStarvationExplainsIt(t *testing.T) {
	const sec = time.Second
	for _, tt := range []struct {
		name          string
		m             measurement
		cpuWait       time.Duration
		wantOK        bool
		wantExcusedBy time.Duration
	}{
		{name: "in time", m: measurement{took: sec, limit: 2 * sec}, cpuWait: 9 * sec, wantOK: true},
		{name: "late", m: measurement{took: 3 * sec, limit: 2 * sec}, cpuWait: 0},
		{name: "late by more than the wait for a CPU", m: measurement{took: 4 * sec, limit: 2 * sec}, cpuWait: sec},
		{
			name:          "late by as much as the wait for a CPU",
			m:             measurement{took: 3 * sec, limit: 2 * sec},
			cpuWait:       sec,
			wantOK:        true,
			wantExcusedBy: sec,
		},
		{
			name:    "a lookup without an answer",
			m:       measurement{took: sec, err: fmt.Errorf("1 of 12000 failed: %w", &net.DNSError{IsTimeout: true})},
			cpuWait: 0,
		},
		{
			// Without a limit, a timeout is excused if half of its time was spent waiting for a CPU.
			name:          "a lookup without an answer, during CPU starvation",
			m:             measurement{took: sec, err: errTooLate},
			cpuWait:       sec,
			wantOK:        true,
			wantExcusedBy: sec,
		},
		{name: "a wrong answer is never excused", m: measurement{took: sec, err: badAnswer("SERVFAIL")}, cpuWait: 9 * sec},
		{
			name:    "a timeout whose last answer was wrong",
			m:       measurement{took: 9 * sec, limit: sec, err: fmt.Errorf("%w; last: %w", errTooLate, badAnswer("SERVFAIL"))},
			cpuWait: 9 * sec,
		},
		{name: "a drill that was refused", m: measurement{took: 9 * sec, err: refusal("no majority")}, cpuWait: 9 * sec},
	} {
		story := simulatedStory(t)
		story.waits = func(from, to time.Time, _ ...string) time.Duration { return min(tt.cpuWait, to.Sub(from)) }
		story.record(tt.m)
		if m := story.measurements[0]; (failures(story.measurements) == nil) != tt.wantOK || m.cpuWait != tt.wantExcusedBy {
			t.Errorf("%s: expected ok %t and %v, found %+v", tt.name, tt.wantOK, tt.wantExcusedBy, m)
		}
	}
}

// A late step is excused if the wait for a CPU covers the delay. Such a stall may have disturbed the federation, so only in that
// case does runStep wait for recovery. The durations are in arbitrary units.
func TestRunStepWaitsForRecoveryAfterExcusedDelay(t *testing.T) {
	for _, tt := range []struct {
		name       string
		m          measurement
		cpuWait    time.Duration
		recoveries int
		wantOK     bool
	}{
		{name: "in time", m: measurement{took: 1, limit: 2}, cpuWait: 1, recoveries: 0, wantOK: true},
		{name: "late but excused", m: measurement{took: 3, limit: 2}, cpuWait: 1, recoveries: 1, wantOK: true},
		{name: "late", m: measurement{took: 3, limit: 2}, cpuWait: 0, recoveries: 0, wantOK: false},
	} {
		s := simulatedStory(t)
		recoveries := 0
		s.waits = func(time.Time, time.Time, ...string) time.Duration { return tt.cpuWait }
		err := s.runStep(t.Context(), func(context.Context) error {
			s.record(tt.m)
			return nil
		},
			func(context.Context) bool {
				recoveries++
				return true
			})
		if (err == nil) != tt.wantOK || recoveries != tt.recoveries {
			t.Errorf("%s: %d waits for recovery and error %v; want %d and ok %t", tt.name, recoveries, err, tt.recoveries, tt.wantOK)
		}
	}
}

// nameserver starts a DNS server whose responses the test provides. It does not respond if answer returns nil.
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

// The first server drops its first query: a single lookupA times out, but resolve retries and gets the address. The second
// server answers SERVFAIL, which resolve must return as a real failure.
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
		t.Errorf("expected a lookup without an answer to time out, found %v", err)
	}
	asked.Store(0)
	got, err := s.resolve(t.Context(), &Replica{Name: "a", DNS: silentAtFirst}, "checkout")
	if err != nil || !slices.Equal(got, []string{"127.10.1.1"}) || asked.Load() < 2 {
		t.Errorf("got %v after %d queries, and the error %v; want 127.10.1.1 after a retry", got, asked.Load(), err)
	}
	failed := atomic.Int64{}
	failing := nameserver(t, func(question *dns.Msg) *dns.Msg {
		failed.Add(1)
		return new(dns.Msg).SetRcode(question, dns.RcodeServerFailure)
	})
	_, err = s.resolve(t.Context(), &Replica{Name: "b", DNS: failing}, "checkout")
	if err == nil || onlyLate(err) || !strings.Contains(err.Error(), "SERVFAIL") {
		t.Errorf("expected SERVFAIL, and not a timeout, found %v", err)
	}
	if n := failed.Load(); n != 1 {
		t.Errorf("expected one query to the failing server, found %d", n)
	}
}

// CPU starvation can excuse timeouts, but never a wrong answer. So a measurement with both must report the wrong answer.
// s.answer records a simulated lookup at the selected replicas; the victim is the region that the scenario breaks.
func TestWorstPrefersBadAnswerToTimeouts(t *testing.T) {
	s := simulatedStory(t)
	start := time.Now()
	// Measurement 0 has only timeouts.
	s.answer("catalog", all, errTooLate)
	s.recordNoFailedLookups(start, "only late")
	// This returns a separate measurement: whether all answers since start contain the victim.
	servedWithTimeouts := s.checkVictimStillServed(start, "only late")
	// Measurement 1 also has a SERVFAIL, followed by newer timeouts.
	s.answer("catalog", only("asia-east-1"), badAnswer("SERVFAIL"))
	s.answer("catalog", all, errTooLate)
	s.recordNoFailedLookups(start, "a bad one")
	if m := &s.measurements[0]; m.ok() || !m.onlyLate() {
		t.Errorf("expected lookups that were late to fail as merely late, found %s", m.found())
	}
	if m := &s.measurements[1]; m.ok() || m.onlyLate() || !strings.Contains(m.found(), "asia-east-1: SERVFAIL") {
		t.Errorf("expected the bad answer to be reported as wrong, found %s", m.found())
	}
	if servedWithTimeouts.ok() || !servedWithTimeouts.onlyLate() {
		t.Errorf("expected lookups that were late to fail as merely late, found %s", servedWithTimeouts.found())
	}
	s.answer("catalog", only("eu-central-0"), nil, "127.10.2.11") // no error, but the victim us-west has 127.10.1.0/24
	if m := s.checkVictimStillServed(start, "without"); m.ok() || m.onlyLate() {
		t.Errorf("expected an answer without the victim to be reported as wrong, found %s", m.found())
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

// After a refused drill, the scenario waits for recovery and retries with a new ID, up to maxRefusals times.
// Other errors are final.
//
// Each script replaces the program, so $2 is the subcommand of "federator drill". untilRecovered combines two scripts: the first runs
// until the story has waited for recovery, which creates the file "healed", and the second after that.
func TestRefusedDrillIsRetriedUnderAnotherName(t *testing.T) {
	const (
		passed         = `case "$2" in report) echo '{"verdict":"passed","outcome":"succeeded","begun":"2026-01-01T00:00:00Z"}';; esac`
		refused        = `case "$2" in report) echo '{"verdict":"open","outcome":"refused","detail":"no word from us-west"}';; esac`
		unsafe         = `case "$2" in start) echo 'federator: the plan of this drill is unsafe: us-west: silent' >&2; exit 1;; esac`
		notPassed      = `case "$2" in plan) exit 3;; esac`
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
		{name: "unsafe once", script: fmt.Sprintf(untilRecovered, notPassed+"\n"+unsafe+"\n"+passed, passed), id: "story-2", recoveries: 1},
		{name: "unproven by its plan", script: notPassed + "\n" + passed, id: "story-1", recoveries: 0},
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
			t.Errorf("%s: %d waits for recovery and %d attempts; want %d and %d",
				tc.name, recoveries, s.drills, tc.recoveries, tc.recoveries+1)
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

// A drill's report passes only if the drill succeeded with at least one lookup. A failed report is "only late", which CPU
// starvation can excuse, if some lookups were late and none failed.
func TestDrillReportIsOnlySlowIfNoLookupFailed(t *testing.T) {
	for _, tc := range []struct {
		verdict, outcome      string
		lookups, failed, late uint64
		wantOK, wantOnlyLate  bool
	}{
		{verdict: "passed", outcome: "succeeded", lookups: 9, wantOK: true},
		{verdict: "failed", outcome: "succeeded", lookups: 9, late: 1, wantOnlyLate: true},
		{verdict: "failed", outcome: "aborted", lookups: 9},
		{verdict: "failed", outcome: "succeeded", lookups: 9, failed: 1, late: 1},
		{verdict: "failed", outcome: "stopped", lookups: 9},
		{verdict: "passed", outcome: "succeeded", lookups: 0},
	} {
		report := &drillReport{Verdict: tc.verdict, Outcome: tc.outcome}
		report.Totals.Lookups = tc.lookups
		report.Totals.Failed = tc.failed
		report.Totals.Late = tc.late
		if m := report.measurement(); m.ok() != tc.wantOK || m.onlyLate() != tc.wantOnlyLate {
			t.Errorf("%+v: got ok %v, only late %v", tc, m.ok(), m.onlyLate())
		}
	}
}

func TestDescribeCPUShortage(t *testing.T) {
	for _, tt := range []struct {
		name         string
		waited, took time.Duration
		want         string
	}{
		{name: "a quick start on two cores", waited: 6 * time.Second, took: 8 * time.Second},
		{name: "a slow start for another reason", waited: 5 * time.Second, took: time.Minute},
		{name: "a starved start", waited: 50 * time.Second, took: 55 * time.Second, want: "waited for a CPU during 50s of 55s"},
	} {
		if got := describeCPUShortage(tt.waited, tt.took); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestRunSaysWhyItEndedACommand(t *testing.T) {
	l := &Lab{binary: "sleep", starter: child.NewStarter()}
	defer l.starter.Close()
	ctx, cancel := withTimeLimit(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := l.runUnrecorded(ctx, "60"); err == nil || !strings.HasSuffix(err.Error(), "did not finish: 200ms have passed") {
		t.Errorf("got the error %v, want one that names the time limit", err)
	}
}
