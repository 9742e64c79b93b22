//go:build e2e

package checker

import (
	"testing"
	"time"
)

func TestAnAuditThatNobodyAnswersIsJudgedByTheTimeThatItTook(t *testing.T) {
	c := NewAcknowledged(AcknowledgedOptions{Targets: []Target{{Region: "west", Name: "west-0", Socket: t.TempDir() + "/none"}}})
	c.book.acknowledge("policy lab/a", c.book.attempt("policy lab/a", "west"))
	c.Audit(t.Context(), 0)
	r := c.Report()
	if r.Total != 1 || r.OK() || len(r.Violations[0].Due) != 1 {
		t.Errorf("expected one violation that depends on time, found %v", r)
	}
	starved := func(from, to time.Time, _ ...string) time.Duration { return to.Sub(from) }
	if judged := r.Judged(starved); len(judged.NotJudged) != 1 {
		t.Errorf("expected it not to be judged where everybody waited all the time, found %v", judged)
	}
}

func TestAHistoryThatIsNotDecidedIsAViolation(t *testing.T) {
	c := NewLinearizability(LinearizabilityOptions{Region: "west", CheckWithin: time.Millisecond})
	for i := range 40 { // all at once: their orders are too many to try, and none ends with what is read
		c.history.add(write(i, uint64(i+1), 0, 1000))
	}
	c.history.add(read(100, 41, 1001, 1002))
	if r := c.Report(); r.Total != 1 || r.OK() {
		t.Errorf("expected one violation, found %v", r)
	}
}
