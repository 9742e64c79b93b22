//go:build e2e

package incidents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/tappb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

// callerFault is a row of the table in which the servers are healthy, and the caller is broken.
type callerFault struct {
	// name is that of the row's service, and of its caller if it has one of its own.
	name string
	// sample is true for the rows that run without FULL=1.
	sample bool
	// build starts the service, and returns the broken call.
	build func(*callerFixture) load.Call
	// causes are those that the views may give a broken call, and each call must have one. There are none if Envoy forwards the bytes
	// unread. The views must then claim nothing.
	causes []signals.Cause
	// code is that of the only problem about the row, and says is a pattern for its text. Both are empty if there must be none.
	code, says string
	// succeeds is true for a call that only resembles a broken one.
	succeeds bool
}

// callerFixture is a fixture with what a row has drawn from the seed.
type callerFixture struct {
	*fixture
	random *rand.Rand
	// caller is an identity, and countedFor the service for which its broken calls count.
	caller, countedFor string
	// healthy is a call that succeeds.
	healthy load.Call
	// asked must be in each view.
	asked string
	// serial is true if a call must not begin before the previous one has ended.
	serial bool
	// around runs the broken calls.
	around func(calls func())
}

func TestEveryFailureOfACallerIsCountedOnce(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	newTestbed(t, world.Region{Name: "west"}).playCallerFaults(t, callerFaults)
}

// sampleOfCallerFaults returns the rows that run beside the incidents without FULL=1.
func sampleOfCallerFaults() []callerFault {
	return slices.DeleteFunc(slices.Clone(callerFaults), func(row callerFault) bool { return !row.sample || suite.Full.Selected() })
}

func (s *testbed) playCallerFaults(t *testing.T, rows []callerFault) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	if err != nil {
		t.Errorf("FEDERATOR_SEED: %v", err)
		return
	}
	t.Logf("FEDERATOR_SEED=%d", seed)
	var names []string
	for _, row := range rows {
		names = append(names, row.name)
	}
	s.playAll(t, names, func(i int, s *fixture) {
		ofRow := fnv.New64()
		fmt.Fprint(ofRow, s.name)
		random := rand.New(rand.NewPCG(seed, ofRow.Sum64()))
		rows[i].play(&callerFixture{fixture: s, random: random, caller: caller, countedFor: s.service, around: func(calls func()) { calls() }})
	})
}

func (row callerFault) play(s *callerFixture) {
	broken := row.build(s)
	s.AwaitAnswer(s.healthy.Within(callTimeout), "ok")
	s.awaitMarker()
	began := time.Now()
	err := row.countBurst(s, broken)
	if errors.Is(err, errTooFewInTop) {
		s.Log("repeating the calls once:", err)
		err = row.countBurst(s, broken)
	}
	s.Must(err)

	says := regexp.MustCompile("(?s)" + row.says)
	s.Await("check to name the fault", func() error {
		all := s.problems()
		for _, r := range s.checks.since(began, s.about()) {
			all = append(all, r.problems...)
		}
		output := ""
		for _, p := range all {
			switch text := describe(p); {
			case p.GetCode() != row.code:
				s.Fatalf("check also says\n%s", text)
			case says.MatchString(text) && strings.Contains(text, s.asked):
				output = text
			}
		}
		if output == "" && row.code != "" {
			s.burst(broken) // a report ends with the failures, and a busy machine may have run no check in time
			return fmt.Errorf("it says %v", all)
		}
		s.Log(output)
		return nil
	})
}

// errTooFewInTop may happen once. Some rows start their own Envoy without [noEviction], and on a busy machine it can miss
// a call while it evicts its unused series.
var errTooFewInTop = errors.New("top lacks calls")

// reportPatience is the time of several reports. It is no multiple of the time between two evictions.
const reportPatience = 40 * time.Second

// countBurst makes broken calls, and returns an error unless the views count each of them once.
func (row callerFault) countBurst(s *callerFixture, broken load.Call) error {
	before := s.views()
	outcomes := s.burst(broken)
	s.Logf("%d of %d calls failed; %v", len(outcomes.Failures()), len(outcomes), outcomes[0])
	if failed := len(outcomes.Failures()); row.succeeds && failed > 0 || !row.succeeds && failed < len(outcomes) {
		s.Fatalf("the row does not do what it says: %v", outcomes)
	}

	want := len(outcomes)
	if row.causes == nil {
		want = 0
	}
	agree := func() error { return row.compare(s, s.views().minus(before), want) }
	ended := time.Now()
	s.Await("the views to agree with the program", func() error {
		if err := agree(); !errors.Is(err, errTooFewInTop) || time.Since(ended) < reportPatience {
			return err
		}
		return nil
	})
	s.awaitMarker() // nothing is counted again later
	return agree()
}

// burst makes enough calls for every problem about traffic.
func (s *callerFixture) burst(call load.Call) load.Outcomes {
	outcomes := make(load.Outcomes, 21+s.random.IntN(8))
	s.around(func() {
		var running sync.WaitGroup
		defer running.Wait()
		for i := range outcomes {
			running.Go(func() {
				o := &outcomes[i]
				o.Began = time.Now()
				o.Answer, o.Err = call.Within(callTimeout)(context.Background())
				o.Ended = time.Now()
			})
			if s.serial {
				running.Wait()
			}
			time.Sleep(s.between(20, 100))
		}
	})
	return outcomes
}

// about matches the problems of the row's service, and those of a caller of its own.
func (s *callerFixture) about() *regexp.Regexp {
	return regexp.MustCompile(`^[^\n]*(shop/|/sa/)` + regexp.QuoteMeta(s.name) + `[^-a-z0-9]`)
}

// problems returns those about the row, including mere information.
func (s *callerFixture) problems() []*pb.Problem {
	var answer pb.CheckResponse
	s.Must(protojson.Unmarshal([]byte(s.replica.CLI("check", "-o", "json").Out), &answer))
	return slices.DeleteFunc(answer.GetProblems(), func(p *pb.Problem) bool { return !s.about().MatchString(describe(p)) })
}

// awaitMarker makes a healthy call, and waits until top has it. Top then has all earlier calls of that Envoy too.
func (s *callerFixture) awaitMarker() {
	s.Helper()
	counted := func() (n uint64) {
		for _, row := range s.top(s.service) {
			if c := row.GetCounted(); row.GetKey().GetCause() == "" {
				n += c.GetRequests() + c.GetConnections()
			}
		}
		return n
	}
	for range 2 { // the first may be passed by calls that were made before it
		before := counted()
		s.Must(world.Expect(s.healthy.Within(callTimeout), "ok"))
		repeat := time.After(reportPatience)
		s.Await("top to count a healthy call", func() error {
			select {
			case <-repeat: // see errTooFewInTop
				s.Must(world.Expect(s.healthy.Within(callTimeout), "ok"))
			default:
			}
			if counted() == before {
				time.Sleep(time.Second) // each try starts a process
				return errors.New("it has not")
			}
			return nil
		})
	}
}

func (s *callerFixture) top(service string) []*loadpb.TopRow {
	s.Helper()
	var top loadpb.TopResponse
	s.Must(s.replica.Ask(&top, "top", service, "--caller", s.caller, "--once", "--window", wholeRow.String(), "--by", "service,cause,rule"))
	return top.GetRows()
}

// claim is what a view says about some calls.
type claim struct {
	view  string
	cause signals.Cause
	// onCaller is true if top shows them apart from the service. namesAsked is true if the view has what the caller asked for.
	onCaller, namesAsked bool
}

type claims map[claim]int

func (c claims) minus(earlier claims) claims {
	for k, n := range earlier {
		c[k] -= n
	}
	maps.DeleteFunc(c, func(_ claim, n int) bool { return n == 0 })
	return c
}

// views returns all that top and tap say against the calls of the row. A 4xx status that is attributed to the server has no cause.
func (s *callerFixture) views() claims {
	s.Helper()
	found := claims{}
	services := slices.Compact([]string{s.service, s.countedFor})
	for _, service := range services {
		for _, row := range s.top(service) {
			k, c := row.GetKey(), row.GetCounted()
			n := int(c.GetRequests() + c.GetConnections())
			if k.GetCause() == "" {
				rejected := row.GetStatuses().GetHttp_4Xx() * float64(c.GetRequests()) / max(row.GetRequestsPerSecond(), 1e-9)
				n = int(math.Round(rejected)) + int(c.GetErrors()+c.GetFailures())
			}
			cause := signals.Cause(k.GetCause())
			if cause.IsError() && int(c.GetErrors()+c.GetFailures()) != n {
				s.Fatalf("top does not count all of these as errors: %v", row)
			}
			found[claim{"top", cause, k.GetDestinationKind() == string(signals.CallerFault), strings.Contains(k.GetRule(), s.asked)}] += n
		}
	}
	text, err := os.ReadFile(s.tap.process.Log)
	s.Must(err)
	for line := range strings.Lines(string(text)) {
		var r tappb.Request
		if protojson.Unmarshal([]byte(line), &r) == nil && slices.Contains(services, r.GetService()) &&
			strings.HasSuffix(r.GetCaller(), strings.Replace(s.caller, "/", "/sa/", 1)) {
			found[claim{view: "tap", cause: signals.Cause(r.GetCause()), namesAsked: strings.Contains(r.GetPath(), s.asked)}]++
		}
	}
	return found
}

// compare returns an error unless each view has a number of calls, with the causes of the row and on their side.
func (row callerFault) compare(s *callerFixture, found claims, want int) error {
	time.Sleep(500 * time.Millisecond) // each try starts processes
	counted := map[string]int{}
	for c, n := range found {
		if !slices.Contains(row.causes, c.cause) || !c.namesAsked || c.view == "top" && c.onCaller != c.cause.IsCallerFault() {
			return fmt.Errorf("a claim is false or incomplete: %+v, among %+v", c, found)
		}
		counted[c.view] += n
	}
	if counted["top"] < want {
		return fmt.Errorf("%w: expected %d, found %+v", errTooFewInTop, want, found)
	}
	// A tap shows no connections that Envoy forwards.
	if counted["top"] != want || counted["tap"] != want && !slices.Contains(row.causes, signals.NobodySpoke) {
		return fmt.Errorf("expected %d calls, found %+v", want, found)
	}
	return nil
}
