//go:build e2e

package incidents

import (
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

// checks runs "federator check" again and again for all rows, and keeps every result.
type checks struct {
	mu      sync.Mutex
	results []checkResult
}

type checkResult struct {
	began time.Time
	// problems are the errors and the warnings.
	problems []*pb.Problem
}

func startChecks(w *world.World, replica *fleet.Replica) *checks {
	c := &checks{}
	var running sync.WaitGroup
	w.Cleanup(running.Wait)
	t := w.TB
	running.Go(func() {
		for wait.For(t.Context(), time.Second) {
			began := time.Now()
			problems, err := problemsOf(replica)
			if err != nil {
				t.Error(err)
				return
			}
			c.mu.Lock()
			c.results = append(c.results, checkResult{began, problems})
			c.mu.Unlock()
		}
	})
	return c
}

// problemsOf returns the errors and warnings of check, and the information that explains some of them.
func problemsOf(replica *fleet.Replica) ([]*pb.Problem, error) {
	return parseProblems(replica.CLI("check", "-o", "json", "--timeout", "1m"))
}

func parseProblems(result fleet.Result) ([]*pb.Problem, error) {
	var answer pb.CheckResponse
	if err := protojson.Unmarshal([]byte(result.Out), &answer); err != nil {
		return nil, fmt.Errorf("check has no result: %w: %s", err, result.Err)
	}
	// Most regions of these worlds have one replica.
	harmless := func(p *pb.Problem) bool {
		return p.GetSeverity() == feature.Info && p.GetCode() != "replica-paused" || p.GetCode() == "few-replicas"
	}
	return slices.DeleteFunc(answer.GetProblems(), harmless), nil
}

// since returns the results of the checks that began after a time, with only the problems about a subject.
func (c *checks) since(t time.Time, about *regexp.Regexp) (out []checkResult) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.results {
		if r.began.After(t) {
			out = append(out, checkResult{r.began, only(about, r.problems)})
		}
	}
	return out
}

// only returns the problems about a subject.
func only(about *regexp.Regexp, problems []*pb.Problem) []*pb.Problem {
	return slices.DeleteFunc(slices.Clone(problems), func(p *pb.Problem) bool { return !about.MatchString(describe(p)) })
}

// quiet returns an error unless the latest check began after a time, and has no problem about a subject.
func (c *checks) quiet(t time.Time, about *regexp.Regexp) error {
	results := c.since(t, about)
	if len(results) == 0 {
		return fmt.Errorf("no check has begun since %s", t.Format(time.TimeOnly))
	}
	if problems := results[len(results)-1].problems; len(problems) > 0 {
		return fmt.Errorf("check reports %s", describe(problems[0]))
	}
	return nil
}

// describe returns what a user reads about a problem.
func describe(p *pb.Problem) string {
	return fmt.Sprintf("%s: %s (%s)\n  found: %s\n  do: %s", p.GetSeverity(), p.GetSubject(), p.GetCode(), p.GetFound(), p.GetAction())
}

// mentioning matches a text that has a name, and not only a longer one.
func mentioning(name string) *regexp.Regexp {
	return regexp.MustCompile(regexp.QuoteMeta(name) + `($|[^-a-z0-9])`)
}
