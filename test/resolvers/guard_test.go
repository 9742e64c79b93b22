//go:build e2e && linux

package resolvers

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

const (
	callEvery = 400 * time.Millisecond
	// A call is slow if it takes longer than slowCall, and fails after callTimeout.
	slowCall, connectTimeout, callTimeout = time.Second, 2 * time.Second, 6 * time.Second
	// followWithin bounds the time for which calls fail after a loss.
	followWithin = 8 * time.Second
)

var onlyClients = flag.String("clients", "", "run only the clients that match this pattern, such as 'Unbound, glibc|HAProxy'")

// setUp is a machine with a sample of the manual.
type setUp struct {
	name    string
	start   func(*site, *world.Machine)
	isProxy bool
	// withNginx also runs the sample of nginx, which requires a resolver.
	withNginx bool
	// withRuntimes has the runtimes in place of the C libraries.
	withRuntimes bool
	onlyInFull   bool
}

var setUps = []setUp{
	{name: "Unbound", start: (*site).startUnbound, withNginx: true},
	{name: "dnsmasq", start: (*site).startDnsmasq, withNginx: true},
	{name: "CoreDNS", start: (*site).startCoreDNS, withNginx: true},
	{name: "cluster DNS", start: (*site).startClusterDNS},
	{name: "systemd-resolved", start: (*site).startResolved, onlyInFull: true},
	{name: "Unbound", start: (*site).startUnbound, withRuntimes: true, onlyInFull: true},
	{name: "HAProxy", start: (*site).startHAProxy, isProxy: true},
}

// client calls shop/checkout, and looks up names outside the federation.
type client struct {
	setUp
	program        string
	call           load.Call
	outsideLookups []load.Call
	calls, lookups *load.Load
}

func (c *client) String() string { return strings.TrimSuffix(c.name+", "+c.program, ", ") }

type guard struct {
	*site
	clients []*client
	// events are the columns of the table of results, and cells has its rows.
	events []string
	cells  map[*client][]string
}

func TestSamplesOfTheManualSurviveEveryEvent(t *testing.T) {
	g := &guard{site: newSite(t), cells: map[*client][]string{}}
	g.startClients()
	defer g.printTable()
	short, long := 2*time.Second, 6*time.Second
	if suite.Full.Selected() {
		short, long = 10*time.Second, 2*time.Minute
	}
	began := time.Now()

	g.harmless("stop each replica in turn", func() {
		for _, r := range g.west {
			r.Stop()
			g.keepCalling(short)
			g.restart(r)
		}
	})
	g.harmless("each replica goes dark in turn", func() {
		for _, r := range g.west {
			g.Must(g.machineOf(r).Host().Freeze())
			g.keepCalling(short + time.Second)
			g.Must(g.machineOf(r).Host().Thaw())
			g.keepCalling(short)
		}
	})
	g.expectEvenShares(began)
	if suite.Full.Selected() {
		g.harmless("all replicas lose power", func() {
			for _, r := range g.west {
				g.machineOf(r).PowerOff()
			}
			g.keepCalling(3 * short)
			for _, r := range g.west {
				g.machineOf(r).PowerOn()
			}
			g.restart(g.west...)
			g.keepCalling(short)
		})
	}
	g.harmless("all replicas crash", func() {
		for _, r := range g.west {
			r.Kill()
		}
		g.keepCalling(long)
		g.restart(g.west...)
	})

	// This follows the outage at once, so it also shows that each resolver has returned to the replicas.
	g.loss("traffic is moved to east", "east", func() {
		g.Apply(requests.PolicyDocument("shop/checkout", "{weights: [{place: east, weight: 100}, {place: west, weight: 0}]}"))
	})
	g.loss("an endpoint crashes", "east", func() { g.Must(g.servers["east"][0].http.Close()) })
	if suite.Full.Selected() {
		g.loss("an endpoint goes dark", "east", func() { g.Must(g.servers["east"][1].Host().Freeze()) })
	}
	g.loss("the region goes dark", "west", func() { g.Must(g.Net.Isolate("east")) })
}

// startClients lets each client look the service up once before it is exported.
func (g *guard) startClients() {
	compiled := libraries(g.World)
	for _, s := range setUps {
		programs := compiled
		if s.withRuntimes {
			programs = runtimes()
		}
		isSelected := func(program string) bool { return must.Get(regexp.MatchString(*onlyClients, s.name+", "+program)) }
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(programs)), func(name string) bool { return !isSelected(name) })
		withNginx := s.withNginx && isSelected("nginx")
		if s.onlyInFull && !suite.Full.Selected() || len(names) == 0 && !withNginx {
			continue
		}
		m := g.NewMachine("west")
		s.start(g.site, m)
		if withNginx {
			g.startNginx(m)
			g.clients = append(g.clients, &client{setUp: s, program: "nginx", call: m.Get("http://127.0.0.1")})
		}
		if s.isProxy {
			g.clients = append(g.clients, &client{setUp: s, call: m.Get("http://127.0.0.1")})
			continue
		}
		for _, name := range names {
			l := startLibrary(g.World, m, programs[name])
			c := &client{setUp: s, program: name, call: l.get(m, checkout)}
			for _, outsideName := range []string{"db", "api.pay.example"} {
				c.outsideLookups = append(c.outsideLookups, l.resolve(outsideName).Within(callTimeout))
				g.AwaitAnswer(l.resolve(outsideName).Within(callTimeout), outsideAddress)
			}
			if _, err := c.call.Within(callTimeout)(g.Context()); !errors.Is(err, errLookup) {
				g.Fatalf("%v: before the export, the call ended with %v", c, err)
			}
			g.clients = append(g.clients, c)
		}
	}
	g.export()
	for _, c := range g.clients {
		c.calls = load.Start(g, callEvery, c.call.Within(callTimeout))
		c.lookups = load.Start(g, 5*callEvery, c.outsideLookups...)
	}
	g.awaitCalls("west", time.Now())
}

func (g *guard) restart(replicas ...*fleet.Replica) {
	for _, r := range replicas {
		r.Start()
	}
	for _, r := range replicas {
		r.Ready()
	}
}

// keepCalling waits for as many calls as each client makes in some time.
func (g *guard) keepCalling(length time.Duration) {
	until := time.Now().Add(length)
	for time.Now().Before(until) {
		g.clients[0].calls.AwaitMore(1)
	}
}

// awaitCalls waits until the calls of every client have gone to a region for two seconds.
func (g *guard) awaitCalls(region string, since time.Time) {
	const inARow = int(2 * time.Second / callEvery)
	for _, c := range g.clients {
		g.Await(fmt.Sprint(c, " to reach ", region), func() error {
			outcomes := c.calls.Outcomes().Since(since)
			if len(outcomes) < inARow {
				return errors.New("it has made too few calls")
			}
			for _, o := range outcomes[len(outcomes)-inARow:] {
				if !isGood(o, region) {
					return errors.New(o.String())
				}
			}
			return nil
		})
	}
}

func isGood(o load.Outcome, region string) bool {
	return o.Err == nil && strings.HasPrefix(o.Answer, region) && o.Ended.Sub(o.Began) <= slowCall
}

func bad(outcomes load.Outcomes, answer string) load.Outcomes {
	return slices.DeleteFunc(slices.Clone(outcomes), func(o load.Outcome) bool { return isGood(o, answer) })
}

// harmless plays an event during which all servers are healthy. No call may fail or be slow.
func (g *guard) harmless(event string, play func()) {
	began := time.Now()
	g.Log(began.Format(time.TimeOnly), event)
	play()
	g.awaitCalls("west", began)
	g.events = append(g.events, event)
	for _, c := range g.clients {
		calls := c.calls.Outcomes().Since(began)
		var longest time.Duration
		for _, o := range calls {
			longest = max(longest, o.Ended.Sub(o.Began))
		}
		g.cells[c] = append(g.cells[c], fmt.Sprintf("%d failed, longest %.2f s", len(calls.Failures()), longest.Seconds()))
		if late := bad(calls, ""); len(late) > 0 {
			g.Errorf("%s: %v: %d of %d calls failed or were slow, such as %v", event, c, len(late), len(calls), late[0])
		}
		g.expectOutsideNames(event, c, began)
	}
}

// loss plays an event after which calls must go to the healthy servers of a region, and measures how long that takes.
func (g *guard) loss(event, region string, play func()) {
	began := time.Now()
	g.Log(began.Format(time.TimeOnly), event)
	play()
	g.keepCalling(connectTimeout)
	g.awaitCalls(region, began)
	g.events = append(g.events, event)
	for _, c := range g.clients {
		calls := c.calls.Outcomes().Since(began)
		var took time.Duration
		for _, o := range bad(calls, region) {
			took = max(took, o.Began.Sub(began)+callEvery)
			if errors.Is(o.Err, errLookup) {
				g.Errorf("%s: %v: %v", event, c, o)
			}
		}
		g.cells[c] = append(g.cells[c], fmt.Sprintf("%d failed, %.1f s", len(calls.Failures()), took.Seconds()))
		if took > followWithin && c.program != javaByDefault {
			g.Errorf("%s: %v needed %v to follow", event, c, took)
		}
		if c.isProxy && event == "an endpoint crashes" && len(calls.Failures()) > 0 {
			g.Errorf("%s: %v did not try another server: %v", event, c, calls.Failures()[0])
		}
		g.expectOutsideNames(event, c, began)
	}
}

func (g *guard) expectOutsideNames(event string, c *client, since time.Time) {
	if late := bad(c.lookups.Outcomes().Since(since), outsideAddress); len(late) > 0 {
		g.Errorf("%s: %v: %d lookups of other names failed or were slow, such as %v", event, c, len(late), late[0])
	}
}

// expectEvenShares adds up the calls of each program over all resolvers, because a cached answer is only one draw.
func (g *guard) expectEvenShares(since time.Time) {
	calls, ofServer := map[string]int{}, map[[2]string]int{}
	for _, c := range g.clients {
		if c.withRuntimes { // they have too few draws
			continue
		}
		for _, o := range c.calls.Outcomes().Since(since) {
			calls[c.program]++
			ofServer[[2]string{c.program, o.Answer}]++
		}
	}
	for program, all := range calls {
		for i := range g.servers["west"] {
			if n := ofServer[[2]string{program, fmt.Sprint("west-", i)}]; n < all/10 {
				g.Errorf("server %d of three got %d of the %d calls of %q", i, n, all, program)
			}
		}
	}
}

func (g *guard) printTable() {
	table := manual.Header(append([]string{"client"}, g.events...)...)
	for _, c := range g.clients {
		table += manual.Row(append([]string{c.String()}, g.cells[c]...)...)
	}
	g.Log("\n" + table)
}
