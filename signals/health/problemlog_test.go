package health

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/internal/api/pb"
)

// loggedChecks feeds examinations to a problemLog, and has its lines without their times.
type loggedChecks struct {
	log      *problemLog
	out      strings.Builder
	now      time.Time
	replicas int
}

// newLoggedChecks starts with a federation that has settled.
func newLoggedChecks() *loggedChecks {
	c := &loggedChecks{now: time.Unix(1e9, 0), replicas: 3}
	withoutTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	c.log = newProblemLog(slog.New(slog.NewTextHandler(&c.out, &slog.HandlerOptions{ReplaceAttr: withoutTime})))
	c.findFor(settleTime)
	return c
}

// findFor finds the same problems every ten seconds.
func (c *loggedChecks) findFor(d time.Duration, problems ...*pb.Problem) {
	for end := c.now.Add(d); c.now.Before(end); c.now = c.now.Add(10 * time.Second) {
		c.log.note(c.now, c.replicas, problems)
	}
}

func (c *loggedChecks) lines() []string {
	return strings.FieldsFunc(c.out.String(), func(r rune) bool { return r == '\n' })
}

func (c *loggedChecks) expect(t *testing.T, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, c.lines()); diff != "" {
		t.Errorf("the log differs (-want +got):\n%s", diff)
	}
}

func failingRequests(severity, subject, found string) *pb.Problem {
	return &pb.Problem{Severity: severity, Code: "requests-failing", Subject: subject, Found: found}
}

func TestProblemLogHasTheBeginningTheEscalationAndTheEnd(t *testing.T) {
	c := newLoggedChecks()
	c.findFor(time.Minute, failingRequests("warning", "cart", "10%"))
	c.findFor(time.Minute, failingRequests("warning", "cart", "20%"))
	c.findFor(time.Minute, failingRequests("error", "cart", "100%"))
	c.findFor(time.Minute, failingRequests("warning", "cart", "5%"))
	c.findFor(time.Minute)
	c.expect(t,
		`level=WARN msg="problem began" code=requests-failing severity=warning subject=cart message=10%`,
		`level=ERROR msg="problem continues" code=requests-failing severity=error subject=cart message=100%`,
		`level=INFO msg="problem ended" code=requests-failing severity=warning subject=cart message=5% lasted=4m0s`)
}

func TestProblemLogDampsFlapping(t *testing.T) {
	c := newLoggedChecks()
	for range 100 {
		c.findFor(10*time.Second, failingRequests("warning", "cart", "10%"))
		c.findFor(20 * time.Second)
	}
	c.findFor(flapWindow)
	c.expect(t,
		`level=WARN msg="problem began" code=requests-failing severity=warning subject=cart message=10%`,
		`level=INFO msg="problem ended" code=requests-failing severity=warning subject=cart message=10% lasted=10s`,
		`level=WARN msg="problem began" code=requests-failing severity=warning subject=cart message=10% flapping=true`,
		`level=INFO msg="problem ended" code=requests-failing severity=warning subject=cart message=10% lasted=49m10s`)
}

func TestProblemLogAbridgesManyProblemsOfOneCode(t *testing.T) {
	var many []*pb.Problem
	for i := range 1000 {
		many = append(many, failingRequests("error", fmt.Sprint("s", i), "all"))
	}
	c := newLoggedChecks()
	c.findFor(time.Minute, many[100:]...)
	c.findFor(time.Hour, append(many, &pb.Problem{Severity: "error", Code: "disk", Subject: "a", Found: "full"})...)
	want := []string{
		`level=ERROR msg="problem began" code=requests-failing severity=error subject=others ` +
			`message="890 more have the same problem; run federator check"`,
		`level=ERROR msg="problem began" code=disk severity=error subject=a message=full`,
	}
	if diff := cmp.Diff(want, c.lines()[maxLoggedPerCode:]); diff != "" {
		t.Errorf("the log differs (-want +got):\n%s", diff)
	}
	c.findFor(time.Minute)
	if ended := strings.Count(c.out.String(), "problem ended"); ended != maxLoggedPerCode+len(want) {
		t.Errorf("expected an end for each beginning, found:\n%s", &c.out)
	}
}

func TestProblemLogLimitsItsRateAndCatchesUp(t *testing.T) {
	c := newLoggedChecks()
	for i := range 360 {
		var changing []*pb.Problem
		for j := range 50 {
			changing = append(changing, failingRequests("error", fmt.Sprint(i, "-", j), "all"))
		}
		c.findFor(10*time.Second, changing...)
	}
	if lines, most := len(c.lines()), logBurst+int(time.Hour/logInterval); lines > most {
		t.Errorf("expected at most %d lines in an hour, found %d", most, lines)
	}
	if len(c.log.open) > logBurst {
		t.Errorf("%d problems have ended without a line", len(c.log.open))
	}
	c.findFor(10 * time.Minute)
	if began, ended := strings.Count(c.out.String(), "problem began"), strings.Count(c.out.String(), "problem ended"); began != ended {
		t.Errorf("%d problems began, and %d ended", began, ended)
	}
}

func TestProblemLogWarnsOfTheControlPlaneOnlyOnceAJoinHasSettled(t *testing.T) {
	few := &pb.Problem{Severity: "warning", Code: "few-replicas", Subject: "west", Found: "two"}
	out := &pb.Problem{Severity: "error", Code: "region-out", Subject: "east", Found: "silent"}
	c := newLoggedChecks()
	c.replicas++
	c.findFor(2*settleTime, failingRequests("warning", "cart", "10%"), out, few)
	c.expect(t,
		`level=WARN msg="problem began" code=requests-failing severity=warning subject=cart message=10%`,
		`level=INFO msg="problem began" code=region-out severity=error subject=east message=silent`,
		`level=INFO msg="problem began" code=few-replicas severity=warning subject=west message=two`,
		`level=ERROR msg="problem continues" code=region-out severity=error subject=east message=silent`)
}
