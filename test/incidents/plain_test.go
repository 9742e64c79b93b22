//go:build e2e

package incidents

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// plainCalmFor is longer than check needs to report lookups that keep failing.
const plainCalmFor = 15 * time.Second

// plainIncident is a row of the table of the federation without any Envoy or gRPC client.
type plainIncident struct {
	name   string
	sample bool
	// alone is true if the fault concerns more than the row's service. Such rows run one after the other, at the end.
	alone bool
	// build starts a healthy service, and returns what will break it.
	build func(*plainFixture) fault
	// cause is a pattern for what check must have found. subject is one for what it must name, by default the row's service.
	cause, subject string
	// probed is true if only check --probe can know.
	probed bool
	// callsGoOn is true if the fault spares the client, and only keeps the service from changing.
	callsGoOn bool
}

// plainSituation is a row of the table of what must not be reported in that federation.
type plainSituation struct {
	name   string
	sample bool
	play   func(*plainFixture)
}

// plainFixture is a row with its client, which asks one name server once for each call, and never retries.
type plainFixture struct {
	*fixture
	// probeFlags are further flags of check --probe.
	probeFlags []string

	mu             sync.Mutex
	host, resolver string
}

func TestEveryOutageOfPlainClientsIsNamed(t *testing.T) {
	t.Parallel()
	w := world.New(t, "west", "east")
	w.Fleet.Serve("west", "services: []\n")
	w.Federate(world.Region{Name: "west", Replicas: 3}, world.Region{Name: "east"})
	shared := &testbed{World: w, replica: w.Replica("west"), visitor: w.Machine("west", "visitor")}
	shared.checks = startChecks(w, shared.replica)
	rowOf := func(s *fixture) *plainFixture {
		// The client asks another replica than check does.
		return &plainFixture{fixture: s, host: fleet.ServiceName(s.service), resolver: w.Replicas("west")[1].DNS}
	}

	var names []string
	var plays, alone []func(*fixture)
	var aloneNames []string
	for _, row := range plainIncidents {
		play := func(s *fixture) { row.play(rowOf(s)) }
		switch {
		case !row.sample && !suite.Full.Selected():
		case row.alone:
			aloneNames, alone = append(aloneNames, row.name), append(alone, play)
		default:
			names, plays = append(names, row.name), append(plays, play)
		}
	}
	for _, row := range plainSituations {
		if row.sample || suite.Full.Selected() {
			names, plays = append(names, row.name), append(plays, func(s *fixture) { row.stayCalm(rowOf(s)) })
		}
	}
	shared.playAll(t, names, func(i int, s *fixture) { plays[i](s) })
	for i, name := range aloneNames {
		shared.playAll(t, []string{name}, func(_ int, s *fixture) { alone[i](s) })
	}
}

// about matches the row's service, also in a DNS name.
func (s *plainFixture) about() *regexp.Regexp {
	return regexp.MustCompile(`[ /.]` + mentioning(s.name).String())
}

func (row plainIncident) play(s *plainFixture) {
	about := s.about()
	if row.subject != "" {
		about = regexp.MustCompile(row.subject)
	}
	problems := func(since time.Time) (found []*pb.Problem, err error) {
		if row.probed {
			return only(about, s.probe()), nil
		}
		results := s.checks.since(since, about)
		if len(results) == 0 {
			return nil, errors.New("no check has run")
		}
		return results[len(results)-1].problems, nil
	}
	awaitQuiet := func() {
		since := time.Now()
		s.Await("check to be quiet", func() error {
			found, err := problems(since)
			return cmp.Or(err, isQuiet(found))
		})
	}
	breakIt := row.build(s)
	calls := s.plainCalls()
	awaitQuiet()

	failed := time.Now()
	repair := breakIt()
	if !row.callsGoOn {
		failed = s.awaitFirstFailure(calls, failed)
	}
	cause := regexp.MustCompile(row.cause)
	s.Await("check to name the cause "+row.cause, func() error {
		found, err := problems(failed)
		for _, p := range found {
			if cause.MatchString(p.GetFound()) && p.GetAction() != "" {
				s.Logf("after %.0f s, check says\n%s", time.Since(failed).Seconds(), describe(p))
				return nil
			}
		}
		return cmp.Or(err, fmt.Errorf("it reports %v", found))
	})
	if took := time.Since(failed); took > namedWithin && !row.callsGoOn {
		s.Errorf("check needed %v", took)
	}

	repair()
	calls.AwaitAnswers(8, "ok")
	awaitQuiet()
}

func (row plainSituation) stayCalm(s *plainFixture) {
	began := time.Now()
	row.play(s)
	end := time.Now().Add(plainCalmFor)
	s.Await("the end of the calm period", func() error {
		for _, r := range s.checks.since(began, s.about()) {
			if len(r.problems) > 0 {
				s.Fatalf("after %.0f s, check reports %s", r.began.Sub(began).Seconds(), describe(r.problems[0]))
			}
		}
		return s.checks.quiet(end, s.about())
	})
}

func (s *plainFixture) call(ctx context.Context) (string, error) {
	s.mu.Lock()
	host, resolver := s.host, s.resolver
	s.mu.Unlock()
	addresses, err := fleet.LookupFrom(s.visitor, resolver, host)
	if len(addresses) == 0 {
		return "", cmp.Or(err, errors.New("no address"))
	}
	// The addresses are sorted, and a client takes any of them.
	address := addresses[time.Now().UnixMicro()%int64(len(addresses))]
	return s.visitor.Get(fmt.Sprintf("http://%s:%d", address, port)).Within(5 * time.Second)(ctx)
}

// plainCalls starts the row's client when its call succeeds.
func (s *plainFixture) plainCalls() *load.Load {
	s.Helper()
	return s.healthyCalls(s.call)
}

// reconfigures returns the fault of a client whose host or resolver is changed.
func (s *plainFixture) reconfigures(setting *string, value string) fault {
	swap := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		*setting, value = value, *setting
	}
	return func() func() {
		swap()
		return swap
	}
}

// cli runs a command on the machine of the first replica, so that whatever it sends stays within the world.
func (s *plainFixture) cli(args ...string) fleet.Result {
	return s.Machine("west", s.replica.Name).Exec(slices.Concat([]string{s.Binary(), "--socket", s.replica.Sock}, args)...)
}

// probe returns the errors and warnings of check --probe for the row's service.
func (s *plainFixture) probe() []*pb.Problem {
	s.Helper()
	problems, err := parseProblems(s.cli(append([]string{"check", "-o", "json", "--probe", "--probe-service", s.service}, s.probeFlags...)...))
	s.Must(err)
	return problems
}

// says waits until the output of a command at a replica matches a pattern.
func (s *plainFixture) says(r *fleet.Replica, pattern string, args ...string) fleet.Result {
	s.Helper()
	var result fleet.Result
	s.Await(fmt.Sprintf("%v to say %q", args, pattern), func() error {
		if result = r.CLI(args...); !regexp.MustCompile(pattern).MatchString(result.Out + result.Err) {
			return fmt.Errorf("found %s%s", result.Out, result.Err)
		}
		return nil
	})
	return result
}

// firewall returns the fault of a rule of iptables on some machines.
func (s *plainFixture) firewall(rule string, machines ...*world.Machine) fault {
	change := func(verb string) {
		for _, m := range machines {
			s.Must(m.Exec(append([]string{"iptables", "-w", verb}, strings.Fields(rule)...)...).Failure())
		}
	}
	return func() func() {
		change("-A")
		return func() { change("-D") }
	}
}

// registered starts a server of the row's service, and waits until DNS has it.
func (s *plainFixture) registered(m *world.Machine) *world.Process {
	s.Helper()
	p := s.process(m, "http:/", "--drain", "2s")
	p.AwaitRegistration(s.service)
	return p
}

// serveAs starts a server of the row's service with a token, and does not wait for it.
func (s *plainFixture) serveAs(wl *world.Workload) *world.Process {
	s.Helper()
	p := wl.Run(s.name, slices.Concat(registration(s.service, "http", "http:/", "--drain", "2s", "--"), world.Self(crashing))...)
	s.stopAtTheEnd(p)
	return p
}

// group returns a new machine with the token of a group.
func (s *plainFixture) group(machines string, flags ...string) *world.Workload {
	s.Helper()
	return s.machine().WithToken(s.service, append([]string{"--service", s.service, "--cidr", s.network(), "--machines", machines}, flags...)...)
}

// another returns a new machine with the token of an earlier one.
func (s *plainFixture) another(first *world.Workload) *world.Workload {
	return &world.Workload{Machine: s.machine(), Token: first.Token, State: s.Path("state")}
}

// network is that of the machines of west.
func (s *plainFixture) network() string {
	network, _ := s.visitor.IP().Prefix(16)
	return network.String()
}

// listed returns the text of a services file that has the row's service last.
func (s *plainFixture) listed(m *world.Machine) string {
	const entry = "  - {name: %s, ports: [{name: http, port: %d}], endpoints: [{address: %s}]}\n"
	return "services:\n" + fmt.Sprintf(entry, "shop/first-in-file", port, m.IP()) + fmt.Sprintf(entry, s.service, port, m.IP())
}

// declare applies the row's StaticService, without a health check.
func (s *plainFixture) declare(machines ...*world.Machine) (remove func()) {
	var endpoints []string
	for _, m := range machines {
		endpoints = append(endpoints, fmt.Sprintf("{address: %s}", m.IP()))
	}
	return s.apply("StaticService", fmt.Sprintf("{ports: [{name: http, port: %d}], endpoints: [%s]}", port, strings.Join(endpoints, ", ")))
}

// answering returns a new machine of west with a server that nothing has registered.
func (s *plainFixture) answering() *world.Machine {
	m := s.machine()
	m.ServeText(port, "ok")
	return m
}
