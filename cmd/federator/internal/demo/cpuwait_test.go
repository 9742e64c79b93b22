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

const late = tooLate("30s have passed")

func TestMissedDeadlineFailsUnlessCPUStarvationExplainsIt(t *testing.T) {
	const s = time.Second
	for _, tt := range []struct {
		name       string
		f          measurement
		waited     time.Duration
		ok         bool
		wantWaited time.Duration
	}{
		{name: "in time", f: measurement{took: s, bound: 2 * s}, waited: 9 * s, ok: true, wantWaited: 0},
		{name: "late", f: measurement{took: 3 * s, bound: 2 * s}, waited: 0, wantWaited: 0},
		{name: "late by more than was waited", f: measurement{took: 4 * s, bound: 2 * s}, waited: s, wantWaited: 0},
		{name: "late by no more than was waited", f: measurement{took: 3 * s, bound: 2 * s}, waited: s, ok: true, wantWaited: s},
		{
			name:       "a lookup without an answer",
			f:          measurement{took: s, err: fmt.Errorf("1 of 12000 failed: %w", &net.DNSError{IsTimeout: true})},
			waited:     0,
			wantWaited: 0,
		},
		{
			name:       "a lookup without an answer, and nobody had a CPU",
			f:          measurement{took: s, err: late},
			waited:     s,
			ok:         true,
			wantWaited: s,
		},
		{name: "an answer that is none", f: measurement{took: s, err: badAnswer("SERVFAIL")}, waited: 9 * s, wantWaited: 0},
		{
			name:       "too late, and at last an answer that is none",
			f:          measurement{took: 9 * s, bound: s, err: fmt.Errorf("%w; last: %w", late, badAnswer("SERVFAIL"))},
			waited:     9 * s,
			wantWaited: 0,
		},
		{name: "a drill that was refused", f: measurement{took: 9 * s, err: refusal("no majority")}, waited: 9 * s, wantWaited: 0},
	} {
		story := simulated(t)
		story.waits = func(from, to time.Time, _ ...string) time.Duration { return min(tt.waited, to.Sub(from)) }
		story.record(tt.f)
		if f := story.measurements[0]; (failures(story.measurements) == nil) != tt.ok || f.waited != tt.wantWaited {
			t.Errorf("%s: expected ok %t and %v, found %+v", tt.name, tt.ok, tt.wantWaited, f)
		}
	}
}

func TestRunStepWaitsForRecoveryAfterExcusedDelay(t *testing.T) {
	for _, tt := range []struct {
		name          string
		f             measurement
		waited        time.Duration
		awaitRecovery int
		ok            bool
	}{
		{name: "in time", f: measurement{took: 1, bound: 2}, waited: 1, awaitRecovery: 0, ok: true},
		{name: "not judged", f: measurement{took: 3, bound: 2}, waited: 1, awaitRecovery: 1, ok: true},
		{name: "late", f: measurement{took: 3, bound: 2}, waited: 0, awaitRecovery: 0, ok: false},
	} {
		s, awaitRecovery := simulated(t), 0
		s.waits = func(time.Time, time.Time, ...string) time.Duration { return tt.waited }
		err := s.runStep(t.Context(), func(context.Context) error { s.record(tt.f); return nil },
			func(context.Context) bool { awaitRecovery++; return true })
		if (err == nil) != tt.ok || awaitRecovery != tt.awaitRecovery {
			t.Errorf("%s: healed %d times, found %v", tt.name, awaitRecovery, err)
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
	s, asked := simulated(t), atomic.Int64{}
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
	if _, err := ask(t.Context(), silentAtFirst, name("checkout", s.Lab)); !slow(err) {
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
	if err == nil || slow(err) || !strings.Contains(err.Error(), "SERVFAIL") {
		t.Errorf("expected SERVFAIL, which is not a matter of time, found %v", err)
	}
}

func TestWorstPrefersBadAnswerToTimeouts(t *testing.T) {
	s := simulated(t)
	start := time.Now()
	s.answer("catalog", all, late)
	s.recordNoFailedLookups(start, "only late")
	recent := s.stillSeen(start, "only late")
	s.answer("catalog", only("asia-east-1"), badAnswer("SERVFAIL"))
	s.answer("catalog", all, late)
	s.recordNoFailedLookups(start, "a bad one")
	if f := &s.measurements[0]; f.ok() || !f.slow() {
		t.Errorf("expected lookups that were late to be a matter of time, found %s", f.found())
	}
	if f := &s.measurements[1]; f.ok() || f.slow() || !strings.Contains(f.found(), "asia-east-1: SERVFAIL") {
		t.Errorf("expected the bad answer to count, found %s", f.found())
	}
	if recent.ok() || !recent.slow() {
		t.Errorf("expected lookups that were late to be a matter of time, found %s", recent.found())
	}
	s.answer("catalog", only("eu-central-0"), nil, "127.10.2.11")
	if f := s.stillSeen(start, "without"); f.ok() || f.slow() {
		t.Errorf("expected an answer without the victim to count, found %s", f.found())
	}
}

// commandLine returns a lab that runs a script in place of federator.
func commandLine(t *testing.T, script string) *Story {
	t.Helper()
	s := simulated(t)
	s.starter = child.NewStarter()
	t.Cleanup(s.starter.Close)
	s.binary = filepath.Join(t.TempDir(), "federator")
	if err := os.WriteFile(s.binary, []byte("#!/bin/sh\ncd "+filepath.Dir(s.binary)+"\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRefusedDrillIsRetriedUnderAnotherName(t *testing.T) {
	const (
		passed  = `case "$2" in report) echo '{"verdict":"passed","outcome":"succeeded","begun":"2026-01-01T00:00:00Z"}';; esac`
		refused = `case "$2" in report) echo '{"verdict":"open","outcome":"refused","detail":"no word from us-west"}';; esac`
		unsafe  = `case "$2" in start) echo 'federator: the plan of this drill is unsafe: us-west: silent' >&2; exit 1;; esac`
		noPlan  = `case "$2" in plan) echo 'UNSAFE'; exit 3;; esac`
		broken  = `case "$2" in start) echo 'federator: no such thing' >&2; exit 1;; esac`
		then    = "\n[ -e healed ] || { %s\nexit; }\n%s"
	)
	for _, tc := range []struct {
		name, script  string
		id, fails     string
		awaitRecovery int
	}{
		{name: "granted", script: passed, id: "story-1", awaitRecovery: 0},
		{name: "refused once", script: fmt.Sprintf(then, refused, passed), id: "story-2", awaitRecovery: 1},
		{name: "unsafe once", script: fmt.Sprintf(then, unsafe+"\n"+passed, passed), id: "story-2", awaitRecovery: 1},
		{name: "unsafe by its plan once", script: fmt.Sprintf(then, noPlan+"\n"+passed, passed), id: "story-2", awaitRecovery: 1},
		{
			name:          "always refused",
			script:        refused,
			fails:         "it did not begin: refused: no word from us-west",
			awaitRecovery: maxRefusals,
		},
		{name: "broken", script: broken, fails: "no such thing", awaitRecovery: 0},
	} {
		s := commandLine(t, tc.script)
		awaitRecovery := 0
		report, err := s.drill(t.Context(), "/dir/socket", func(context.Context) bool {
			awaitRecovery++
			if err := os.WriteFile(filepath.Join(filepath.Dir(s.binary), "healed"), nil, 0o600); err != nil {
				t.Error(err)
			}
			return true
		})
		switch {
		case tc.fails == "" && (err != nil || report.id != tc.id || report.start.IsZero()):
			t.Errorf("%s: expected %s to run, found %+v, %v", tc.name, tc.id, report, err)
		case tc.fails != "" && (err == nil || !strings.Contains(err.Error(), tc.fails)):
			t.Errorf("%s: expected %q, found %v", tc.name, tc.fails, err)
		}
		if awaitRecovery != tc.awaitRecovery || s.drills != tc.awaitRecovery+1 {
			t.Errorf("%s: healed %d times, begun %d", tc.name, awaitRecovery, s.drills)
		}
	}
}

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
	report := func(failures, outcome string, lookups, failed, late uint64) *drillReport {
		d := &drillReport{Verdict: failures, Outcome: outcome}
		d.Totals.Lookups, d.Totals.Failed, d.Totals.Late = lookups, failed, late
		return d
	}
	for _, tc := range []struct {
		d        *drillReport
		ok, slow bool
	}{
		{report("passed", "succeeded", 9, 0, 0), true, false},
		{report("failed", "succeeded", 9, 0, 1), false, true},
		{report("failed", "aborted", 9, 0, 0), false, false},
		{report("failed", "succeeded", 9, 1, 1), false, false},
		{report("failed", "stopped", 9, 0, 0), false, false},
		{report("passed", "succeeded", 0, 0, 0), false, false},
	} {
		if f := tc.d.measurement(); f.ok() != tc.ok || f.slow() != tc.slow {
			t.Errorf("%+v: ok %v, slow %v", tc.d, f.ok(), f.slow())
		}
	}
}
