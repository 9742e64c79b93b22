//go:build unix

package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// This file draws the applications of [TestVerdicts].

// appPlan is a small application, and the drill that it gets.
type appPlan struct {
	// Regions and Zones are their numbers. Each service has one server in each zone of each region.
	Regions, Zones int
	// Services is a chain, in which each calls the next one.
	Services []servicePlan
	Clients  []clientPlan
	// IsRandom makes the clients call at random times, and not by the clock.
	IsRandom bool
	Flaw     flaw
	// Flawed is the index of the service with the flaw, which is in the scope. If only one client suffers, that is the second.
	Flawed int

	Scope catalog.Scope
	// Coordinator is the index of the region that the operator asks.
	Coordinator int
	Hold        time.Duration
	// Closes makes the machines close kept connections.
	Closes bool
	// Deploys replaces a machine of the service that calls the scope's only service, as the traffic begins to move.
	Deploys bool
}

type servicePlan struct {
	Servers serverKind
	Query   queryKind
	Test    testKind
	// HasCapacity declares one, and DeclaresDemand adds the true rate of the plain clients to it.
	HasCapacity, DeclaresDemand bool
	// CalledBy is the habit of the previous service's servers.
	CalledBy habit
}

type clientPlan struct {
	Home   catalog.Locality
	Target int
	Habit  habit
	Every  time.Duration
}

// habit is how a client finds its servers.
type habit string

const (
	resolves habit = "a new connection for each call"
	keeps    habit = "a kept connection"
	caches   habit = "a cache of 30 s"
	pinned   habit = "a fixed address in the scope"
	// An Envoy reports a failed connection as an error. gRPC reports nothing about it.
	envoy     habit = "Envoy"
	proxyless habit = "gRPC"
)

func (h habit) reports() bool { return h == envoy || h == proxyless }

const (
	cacheLasts = 30 * time.Second
	// A rare client calls once before the drill, and not during it.
	rarely = 10 * time.Minute
)

type serverKind string

const (
	run        serverKind = "machines that report"
	runInScope serverKind = "machines that report only in the scope"
	reportEnds serverKind = "machines whose reports end in the scope"
	listed     serverKind = "listed"
	strict     serverKind = "listed, with mTLS"
)

type queryKind string

const (
	noQuery   queryKind = ""
	trueQuery queryKind = "true"
	zeroQuery queryKind = "always 0"
)

type testKind string

const (
	noTest testKind = ""
	// An HTTP request is served like any other, so it uses the dependencies, and the query counts it.
	httpTest testKind = "HTTP"
	tcpTest  testKind = "TCP"
)

type flaw string

// The standby of a service is all its servers outside the scope. Every firewall admits the replicas.
const (
	noFlaw          flaw = "none"
	rejectsClient   flaw = "the standby's firewall rejects a client"
	partlyRejects   flaw = "half of the standby rejects a client"
	rejectsService  flaw = "the standby's firewall rejects the calling service"
	wrongPort       flaw = "the standby listens on another port"
	pinnedClient    flaw = "a client never resolves again"
	pinnedService   flaw = "the calling service never resolves again"
	lonelyCallee    flaw = "a dependency runs only in the scope"
	cutOffStandby   flaw = "the standby cannot reach its dependency"
	tooSmallStandby flaw = "the standby has too little capacity"
)

func flaws() []flaw {
	return []flaw{
		rejectsClient, partlyRejects, rejectsService, wrongPort, pinnedClient, pinnedService, lonelyCallee, cutOffStandby, tooSmallStandby,
	}
}

func appService(i int) catalog.ServiceName {
	return catalog.ServiceName{Namespace: "shop", Name: []string{"web", "api", "db"}[i]}
}

func oneOf[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

// drawApp returns the application of a seed. Half of them are well kept, because few would otherwise get as far as "passed".
func drawApp(seed uint64) appPlan {
	random := rand.New(rand.NewPCG(seed, 124))
	isWellKept := random.IntN(2) == 0
	p := appPlan{Regions: oneOf(random, 2, 2, 2, 2, 3), Zones: oneOf(random, 1, 1, 2), IsRandom: random.IntN(2) == 0, Flaw: noFlaw}
	if random.IntN(5) < 3 {
		p.Flaw = oneOf(random, flaws()...)
	}
	services := oneOf(random, 1, 1, 2, 2, 3)
	switch p.Flaw {
	case rejectsService, pinnedService:
		services = max(2, services)
		p.Flawed = 1 + random.IntN(services-1)
	case lonelyCallee, cutOffStandby:
		services = max(2, services)
		p.Flawed = random.IntN(services - 1)
	case partlyRejects:
		p.Zones = 2
		fallthrough
	default:
		p.Flawed = random.IntN(services)
	}
	p.Scope.Region = fmt.Sprint("r", 1+random.IntN(p.Regions))
	if p.Zones == 2 && p.Flaw != partlyRejects && random.IntN(2) == 0 {
		p.Scope.Zone = "a"
	}
	if p.Flaw != lonelyCallee && random.IntN(3) == 0 {
		p.Scope.Service = appService(p.Flawed)
		p.Deploys = p.Flawed > 0 && random.IntN(3) > 0
	}
	p.Coordinator = random.IntN(p.Regions)
	p.Closes = isWellKept || random.IntN(2) == 0
	for range services {
		p.Services = append(p.Services, drawService(random, isWellKept))
	}
	p.drawClients(random, isWellKept)
	p.addFlaw()
	p.Hold = p.neededHold()
	if !isWellKept && random.IntN(4) == 0 {
		p.Hold = oneOf(random, 10*time.Second, 20*time.Second)
	}
	return p
}

func drawService(random *rand.Rand, isWellKept bool) servicePlan {
	s := servicePlan{
		Servers:     oneOf(random, run, run, listed, listed, strict, runInScope, reportEnds),
		Query:       oneOf(random, noQuery, noQuery, trueQuery, zeroQuery),
		Test:        oneOf(random, httpTest, httpTest, tcpTest, noTest),
		HasCapacity: random.IntN(4) > 0,
	}
	if isWellKept {
		s.Servers = oneOf(random, run, run, listed, strict)
		s.Test = oneOf(random, httpTest, tcpTest)
		if s.Servers == listed {
			s.Query = trueQuery
		}
	}
	if s.Servers == strict {
		s.Test = noTest // it has no identity
	}
	s.HasCapacity = s.HasCapacity || s.Query != noQuery
	s.DeclaresDemand = s.HasCapacity && s.Query == noQuery && s.Servers != strict && random.IntN(2) == 0
	s.CalledBy = s.drawHabit(random, isWellKept)
	return s
}

func (s servicePlan) drawHabit(random *rand.Rand, isWellKept bool) habit {
	switch {
	case s.Servers == strict:
		return oneOf(random, envoy, proxyless)
	case s.Servers == listed && isWellKept: // nothing could close a kept connection
		return oneOf(random, resolves, resolves, caches, envoy, proxyless)
	}
	return oneOf(random, resolves, resolves, keeps, caches, envoy, proxyless)
}

// drawClients adds a busy client in the scope, whose calls pass through all services, a second one there, and some others.
//
// A query sees only the sum of all callers, and so has a limit of resolution: the ledger accepts 90 % of the load. The second client
// therefore has at least a quarter of the load. The rates are high if chance, or the test requests that a calling service
// passes on, could otherwise make up that much. The same holds for the bytes of a client that only some servers admit.
func (p *appPlan) drawClients(random *rand.Rand, isWellKept bool) {
	hasQuery := slices.ContainsFunc(p.Services, func(s servicePlan) bool { return s.Query == trueQuery })
	busy := time.Second / oneOf[time.Duration](random, 4, 10, 40)
	if hasQuery && (p.IsRandom || len(p.Services) > 1) || p.IsRandom && p.Flaw == partlyRejects {
		busy = time.Second / 200
	}
	periods := []time.Duration{4 * busy, 3 * time.Second, 10 * time.Second, rarely}
	if isWellKept {
		periods = periods[:3]
	}
	add := func(home catalog.Locality, target int, every time.Duration) {
		p.Clients = append(p.Clients, clientPlan{home, target, p.Services[target].drawHabit(random, isWellKept), every})
	}
	inScope := catalog.Locality{Region: p.Scope.Region, Zone: "a"}
	add(inScope, 0, busy)
	if p.Services[p.Flawed].Query == trueQuery || p.Flaw == partlyRejects || p.Flaw == tooSmallStandby {
		add(inScope, p.Flawed, busy)
	} else {
		add(inScope, p.Flawed, oneOf(random, append(periods, busy)...))
	}
	for range random.IntN(3) {
		home := catalog.Locality{Region: fmt.Sprint("r", 1+random.IntN(p.Regions)), Zone: zoneName(random.IntN(p.Zones))}
		add(home, random.IntN(len(p.Services)), oneOf(random, periods...))
	}
}

func zoneName(i int) string { return string(rune('a' + i)) }

// addFlaw fits the application to its flaw.
func (p *appPlan) addFlaw() {
	s := &p.Services[p.Flawed]
	switch {
	case s.Servers == strict && (p.Flaw == pinnedClient || p.Flaw == pinnedService || p.Flaw == wrongPort):
		p.Flaw = noFlaw // reporting clients cannot have these
	case p.Flaw == pinnedClient:
		p.Clients[1].Habit = pinned
	case p.Flaw == pinnedService:
		s.CalledBy = pinned
	case p.Flaw == partlyRejects && p.Clients[1].Habit == caches:
		p.Clients[1].Habit = resolves // a drill cannot judge a server that the client never tries
	}
	if p.Flaw == rejectsService || p.Flaw == wrongPort || p.Flaw == cutOffStandby || p.Flaw == tooSmallStandby {
		for i := range p.Clients { // the standby is idle, or its flaw would be known
			p.Clients[i].Home = p.Clients[0].Home
		}
	}
	// These flaws show only in the responses, which neither a machine, a query nor a TCP connection sees.
	if (p.Flaw == cutOffStandby || p.Flaw == tooSmallStandby) && s.Test == tcpTest {
		s.Test = httpTest
	}
}

// callers returns the habits of all that call a service.
func (p *appPlan) callers(service int) (habits []habit) {
	if service > 0 {
		habits = append(habits, p.Services[service].CalledBy)
	}
	for _, c := range p.Clients {
		if c.Target == service {
			habits = append(habits, c.Habit)
		}
	}
	return habits
}

// neededHold follows the manual: the hold outlasts the caches, the pauses of the clients, and the range of a query.
func (p *appPlan) neededHold() time.Duration {
	hold := 30 * time.Second
	if p.hasCaches() {
		hold += cacheLasts
	}
	if slices.ContainsFunc(p.Services, func(s servicePlan) bool { return s.Query == trueQuery }) {
		hold += queryRange
	}
	return hold
}

func (p *appPlan) hasCaches() bool {
	for i := range p.Services {
		if slices.Contains(p.callers(i), caches) {
			return true
		}
	}
	return false
}

// mustPassDrill reports whether the application has no flaw, and a source can follow each caller of the scope out of it.
func (p *appPlan) mustPassDrill() bool {
	if p.Flaw != noFlaw || p.Hold < p.neededHold() {
		return false
	}
	for i, s := range p.Services {
		if !p.Scope.Concerns(appService(i)) {
			continue
		}
		isKept := slices.Contains(p.callers(i), keeps)
		isRare := slices.ContainsFunc(p.Clients, func(c clientPlan) bool { return c.Target <= i && c.Every == rarely })
		byMachines := s.Servers == run && (p.Closes || !isKept)
		byQuery := s.Servers == listed && s.Query == trueQuery && p.Scope.Zone == "" && !isKept
		if isRare || s.Servers != strict && (s.Test == noTest || !byMachines && !byQuery) {
			return false
		}
	}
	return true
}

// mustPassWhatIf reports whether the application has no flaw, and a source knows the demand of each service.
func (p *appPlan) mustPassWhatIf() bool {
	for i, s := range p.Services {
		allReport := !slices.ContainsFunc(p.callers(i), func(h habit) bool { return !h.reports() })
		isKnown := s.Query == trueQuery || s.DeclaresDemand || s.Query == noQuery && allReport && (s.Servers == strict || s.Servers == run)
		if !s.HasCapacity || !isKnown {
			return false
		}
	}
	return p.Flaw == noFlaw
}
