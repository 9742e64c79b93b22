package ledger

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/telemetry/arrivals"
	"github.com/federator/federator/telemetry/endpointhistory"
)

// The drills of these tests have no ramp, and hold for a minute. Times are seconds since they began.
const hold, always, longAgo = 60, 1000, -1000

var (
	web   = catalog.ServiceName{Namespace: "shop", Name: "web"}
	front = catalog.ServiceName{Namespace: "shop", Name: "front"}
)

func seconds(n int) *durationpb.Duration { return durationpb.New(time.Duration(n) * time.Second) }

// source adds what it has seen by a second to a list.
type source func(list *arrivalspb.ArrivalList, now int)

// machines are those of the regions' servers. They must come before their callers.
func machines(regions ...string) source {
	return func(list *arrivalspb.ArrivalList, now int) {
		for _, region := range regions {
			e := &arrivalspb.Endpoint{Service: web.String(), Region: region, Cluster: region, Id: "1", Watched: seconds(now - longAgo)}
			if region == "west" && now >= 0 {
				e.Withdrawn = seconds(now)
			}
			list.Endpoints = append(list.Endpoints, e)
		}
	}
}

// changing changes the report of the machine in a region from a second on. A report without a service is missing.
func changing(region string, from int, change func(e *arrivalspb.Endpoint, since int)) source {
	return func(list *arrivalspb.ArrivalList, now int) {
		for _, e := range list.Endpoints {
			if e.Region == region && now >= from {
				change(e, now-from)
			}
		}
	}
}

// calling is a caller that a machine sees.
type calling struct {
	address, region    string
	from, until, every int
	bytes              float64
	isKept             bool
}

func (c calling) source(list *arrivalspb.ArrivalList, now int) {
	i := slices.IndexFunc(list.Endpoints, func(e *arrivalspb.Endpoint) bool { return e.Region == c.region })
	if i < 0 || now < c.from {
		return
	}
	last := c.from + (min(now, c.until)-c.from)/c.every*c.every
	rate := c.bytes * (1 - math.Exp(-float64(last-c.from)/10)) * math.Exp(-float64(now-last)/10)
	caller := &arrivalspb.Caller{Address: c.address, Idle: seconds(now - last), ConnectionAge: seconds(now - last), BytesPerSecond: rate}
	if last > c.from {
		caller.Pause = seconds(c.every)
	}
	if c.isKept {
		caller.Open = 1
		caller.ConnectionAge = seconds(now - c.from)
		list.Endpoints[i].Open++
	}
	list.Endpoints[i].Callers = append(list.Endpoints[i].Callers, caller)
}

// inWest and inEast are the calls of one address, once a second.
func inWest(address string, until int) source {
	return calling{address: address, region: "west", from: longAgo, until: until, every: 1, bytes: 1000}.source
}

func inEast(address string, from int) source {
	return calling{address: address, region: "east", from: from, until: always, every: 1, bytes: 1000}.source
}

// load is the result of a query that looks back over a window, of a load that changes when the drill begins.
func load(region string, window int, before, after float64) source {
	return func(list *arrivalspb.ArrivalList, now int) {
		rate := after + (before-after)*max(0, 1-float64(now)/float64(window))
		list.Loads = append(list.Loads, &arrivalspb.Load{
			Service: web.String(), Region: region, RequestsPerSecond: rate, Window: seconds(window), HasSeenTraffic: before+after > 0,
		})
	}
}

// client is a workload in west that reports 10 requests a second to a region.
func client(region string, from, until int, succeeds bool) source {
	return func(list *arrivalspb.ArrivalList, now int) {
		if now >= from && now < until+int(clientWindow.Seconds()) {
			list.Clients = append(list.Clients, &arrivalspb.Client{
				Caller: "spiffe://td/ns/shop/sa/job", ClientRegion: "west", Service: web.String(), Region: region, Cluster: region,
				Requests: 10, Outcomes: 10, HasSucceeded: succeeds, IsSteady: true,
			})
		}
	}
}

// node is that of the calling pods in west, which masquerades them. Its daemon reports until a second.
func node(until int) source {
	return func(list *arrivalspb.ArrivalList, now int) {
		n := &arrivalspb.Node{Region: "west", Cluster: "west", Name: "n1", Addresses: []string{nodeAddress}, Age: seconds(max(0, now-until))}
		list.Nodes = append(list.Nodes, n, &arrivalspb.Node{Region: "west", Cluster: "west", Name: "n1"}) // as another replica lists it
	}
}

const podAddress, nodeAddress = "10.1.7.7", "192.168.0.1"

// pod is one of the workload shop/job, whose connections go to a region between two seconds.
func pod(region string, from, until int, c *arrivalspb.Client) source {
	return func(list *arrivalspb.ArrivalList, now int) {
		if now >= from && now < until {
			row := &arrivalspb.Client{
				Caller: "shop/job", Pod: "shop/job-1", Address: podAddress, ClientRegion: "west",
				Service: web.String(), Region: region, Cluster: region,
			}
			proto.Merge(row, c)
			list.Pods = append(list.Pods, row)
		}
	}
}

type drill struct {
	sources        []source
	mTLS, hasQuery bool
	ignored        []string
	// isUntested leaves out the test requests, and isRegion drills all services instead of web.
	isUntested, isRegion bool
}

// world has web and front in both regions. The machine 10.1.0.9 of front has been replaced by 10.1.0.2.
func (d drill) world() (services []*catalog.Service, c *catalog.Conditions, scope catalog.Scope) {
	for name, host := range map[catalog.ServiceName]string{web: "1", front: "2"} {
		s := &catalog.Service{Name: name}
		for region, network := range map[string]string{"west": "10.1.0.", "east": "10.2.0."} {
			e := catalog.Endpoint{ID: host, Address: netip.MustParseAddr(network + host), Health: catalog.Healthy}
			set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region, Service: name}, Endpoints: []catalog.Endpoint{e}}
			s.Backends = append(s.Backends, catalog.Backend{Region: region, Set: set})
		}
		services = append(services, s)
	}
	slices.SortFunc(services, func(a, b *catalog.Service) int { return b.Name.Compare(a.Name) })
	c = &catalog.Conditions{Reach: map[string]catalog.Reach{"west": catalog.Reachable, "east": catalog.Reachable}}
	if d.hasQuery {
		c.Policies = persistent.Of(map[string]catalog.Policy{web.String(): {Capacity: &catalog.Capacity{Load: &catalog.LoadQuery{}}}})
	}
	if d.ignored != nil {
		c.Policies = persistent.Of(map[string]catalog.Policy{web.String(): {IgnoreCallers: d.ignored}})
	}
	scope = catalog.Scope{Region: "west", Service: web}
	if d.isRegion {
		scope.Service = catalog.ServiceName{}
	}
	return services, c, scope
}

var begun = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func (d drill) look(now int) *Look {
	services, c, _ := d.world()
	list := &arrivalspb.ArrivalList{ClientRegions: c.Regions()}
	for _, add := range d.sources {
		add(list, now)
	}
	replaced := []endpointhistory.Departure{{Service: front, Region: "west", Address: netip.MustParseAddr("10.1.0.9")}}
	view := arrivals.NewView(list, clientWindow, arrivals.ResidentsOf(services, c, replaced))
	return &Look{At: begun.Add(time.Duration(now) * time.Second), Conditions: c, View: view}
}

// watch follows web for some seconds.
func (d drill) watch(until int) *Watch {
	services, _, scope := d.world()
	times := TimesOf(&catalog.Drill{Shape: catalog.Shape{Hold: catalog.Duration(hold * time.Second)}}, begun)
	w := NewWatch(scope, times, services[:1], func(string) []catalog.ServiceName { return nil })
	for now := range until {
		w.Note(d.look(now), services)
		w.services[web].first.OnlyReporting = d.mTLS
		w.services[web].last.OnlyReporting = d.mTLS
	}
	if !d.isUntested {
		w.NoteTest(web, true)
	}
	return w
}

func codesOf(r *Result) []Code { return lists.Map(r.Limits, func(l Limit) Code { return l.Code }) }
func fatesOf(r *Result) []Fate { return lists.Map(r.Entries, func(e Entry) Fate { return e.Fate }) }

func with(sources ...source) drill { return drill{sources: sources} }

func TestResult(t *testing.T) {
	const plain = "10.3.0.100"
	both := machines("west", "east")
	follows := func(more ...source) drill {
		return with(append([]source{both, inWest(plain, 3), inEast(plain, 4)}, more...)...)
	}
	queries := func(sources ...source) drill { return drill{sources: sources, hasQuery: true} }
	secured := func(sources ...source) drill { return drill{sources: sources, mTLS: true} }
	leaves := client("west", longAgo, 0, true)
	arrives := client("east", 0, always, true)
	connects := &arrivalspb.Client{Requests: 10, HasSucceeded: true, IsSteady: true}
	keeps := &arrivalspb.Client{Open: 1, HasSucceeded: true}
	waits := &arrivalspb.Client{Requests: 10, Unanswered: 5}
	podLeaves := func(more ...source) drill {
		return drill{sources: append([]source{both, inWest(podAddress, 1), pod("west", longAgo, 7, connects)}, more...), isUntested: true}
	}
	for name, c := range map[string]struct {
		drill  drill
		fates  []Fate
		limits []Code
	}{
		"a masqueraded pod arrives":   {podLeaves(node(always), pod("east", 2, always, connects), inEast(nodeAddress, 2)), []Fate{Arrived}, nil},
		"its connections are dropped": {podLeaves(node(always), pod("east", 2, always, waits)), []Fate{Vanished}, []Code{Unanswered}},
		"its own node drops them":     {podLeaves(node(always)), []Fate{Vanished}, []Code{Unanswered}},
		"some of them are dropped": {
			podLeaves(node(always), pod("east", 2, always, connects), pod("east", 2, always, waits)), []Fate{Failing}, nil},
		"its node falls silent": {podLeaves(node(20), pod("east", 2, 20, connects)), []Fate{Arrived}, []Code{NodeUnreported}},
		"a pod keeps its connection": {
			with(both, node(always), inWest(podAddress, always), pod("west", longAgo, always, keeps)), []Fate{Stayed, Open}, nil},

		"an ignored caller is still reported": {
			drill{sources: follows(inWest("10.9.0.1", 0)).sources, ignored: []string{"10.9.0.0/24"}}, []Fate{Arrived}, nil},

		"the caller follows":       {follows(), []Fate{Arrived}, nil},
		"it caches for 30 s":       {with(both, inWest(plain, 30), inEast(plain, 31)), []Fate{Arrived}, nil},
		"it never resolves again":  {with(both, inWest(plain, always)), []Fate{Stayed}, nil},
		"it stops by chance":       {with(both, inWest(plain, 50), inEast(plain, 51)), []Fate{Stayed}, nil},
		"it calls both":            {with(both, inWest(plain, always), inEast(plain, 4)), []Fate{Stayed}, nil},
		"a firewall stops it":      {with(both, inWest(plain, 3)), []Fate{Vanished}, nil},
		"another caller arrives":   {follows(inWest("10.3.0.101", 3)), []Fate{Vanished, Arrived}, nil},
		"the standby is not seen":  {with(machines("west"), inWest(plain, 3)), []Fate{Unknown}, nil},
		"it called hours ago":      {follows(inWest("10.3.0.101", -900)), []Fate{Idle, Arrived}, nil},
		"it calls only elsewhere":  {with(both, inEast(plain, longAgo)), nil, nil},
		"nobody calls":             {with(both), nil, []Code{NoCallers}},
		"nothing measures":         {with(), nil, []Code{Unseen}},
		"nothing tests the server": {drill{sources: follows().sources, isUntested: true}, []Fate{Arrived}, []Code{NoTestRequest}},
		"it called only once": {
			follows(calling{address: "10.3.0.101", region: "west", from: -1, until: -1, every: 1}.source), []Fate{Idle, Arrived}, nil},
		"it keeps an idle connection": {
			with(both, calling{address: plain, region: "west", from: -125, until: always, every: 120, isKept: true}.source), []Fate{Open}, nil},
		"half of the servers admit it": {
			with(both, inWest(plain, 3), calling{address: plain, region: "east", from: 4, until: always, every: 1, bytes: 500}.source),
			[]Fate{Thinned}, nil},

		"a deploy has replaced a caller":   {with(both, inWest("10.1.0.9", 0), inEast("10.1.0.2", 4)), []Fate{Arrived}, nil},
		"its replacement does not arrive":  {with(both, inWest("10.1.0.9", 0)), []Fate{Idle}, nil},
		"its twin elsewhere is no witness": {with(both, inWest("10.1.0.2", 3), inEast("10.2.0.2", longAgo)), []Fate{Vanished}, nil},
		"unless the caller is drained too": {
			drill{sources: []source{both, inWest("10.1.0.2", 3), inEast("10.2.0.2", longAgo)}, isRegion: true}, []Fate{Arrived}, nil},

		"the reports end": {
			with(both, inWest(plain, always), changing("west", 2, func(e *arrivalspb.Endpoint, _ int) { e.Service = "" })),
			[]Fate{Unknown}, []Code{ReportEnded}},
		"the machine restarts": {
			follows(changing("west", 30, func(e *arrivalspb.Endpoint, since int) { e.Watched = seconds(since) })),
			[]Fate{Arrived}, []Code{ReportEnded}},
		"the kernel drops connections": {
			follows(changing("west", 30, func(e *arrivalspb.Endpoint, since int) { e.SinceLoss = seconds(since) })),
			[]Fate{Arrived}, []Code{ReportEnded}},
		"the machine omits callers": {
			follows(changing("west", 0, func(e *arrivalspb.Endpoint, _ int) { e.OmittedCallers = 1 })), []Fate{Arrived}, []Code{TooManyCallers}},
		"it omitted some only at first": {
			follows(changing("west", 0, func(e *arrivalspb.Endpoint, since int) { e.OmittedCallers = uint32(max(0, 1-since)) })),
			[]Fate{Arrived}, []Code{TooManyCallers}},
		"the machine runs 0.8": {
			follows(changing("west", 0, func(e *arrivalspb.Endpoint, _ int) { e.Watched = nil })), []Fate{Arrived}, []Code{OldMachine}},

		"the load moves":               {queries(load("west", 30, 100, 1), load("east", 30, 10, 109)), []Fate{Arrived}, nil},
		"the load stays":               {queries(load("west", 30, 100, 20), load("east", 30, 10, 90)), []Fate{Stayed}, nil},
		"the load arrives nowhere":     {queries(load("west", 30, 100, 0), load("east", 30, 10, 10)), []Fate{Vanished}, nil},
		"half of it arrives":           {queries(load("west", 30, 100, 0), load("east", 30, 10, 60)), []Fate{Thinned}, nil},
		"the standby's query fails":    {queries(load("west", 30, 100, 0)), nil, []Code{NoResult}},
		"the query is always 0":        {queries(load("west", 30, 0, 0), load("east", 30, 10, 10)), nil, []Code{ZeroLoad}},
		"the query fails":              {queries(), nil, []Code{NoResult}},
		"its range is too long":        {queries(load("west", 300, 100, 0), load("east", 300, 0, 100)), nil, []Code{ShortHold}},
		"noise could be the load":      {queries(load("west", 30, 5, 0), load("east", 30, 1000, 1010)), nil, []Code{SmallLoad}},
		"a query contradicts machines": {queries(append(follows().sources, load("west", 30, 100, 20))...), []Fate{Stayed, Arrived}, nil},

		"a client moves":           {secured(leaves, arrives), []Fate{Arrived}, nil},
		"it vouches for no others": {with(leaves, arrives), []Fate{Arrived}, []Code{Unseen}},
		"it stays":                 {secured(client("west", longAgo, always, true)), []Fate{Stayed}, nil},
		"it falls silent":          {secured(leaves), []Fate{Vanished}, nil},
		"its calls fail":           {secured(leaves, client("east", 0, always, false)), []Fate{Failing}, nil},
		"a region's reports end": {
			secured(leaves, arrives, func(list *arrivalspb.ArrivalList, now int) { list.ClientRegions = list.ClientRegions[min(1, now/20):] }),
			[]Fate{Arrived}, []Code{RegionUnreported}},
	} {
		r := c.drill.watch(hold).Result()
		if !slices.Equal(fatesOf(r), c.fates) || !slices.Equal(codesOf(r), c.limits) {
			t.Errorf("%s: expected %v and %v, found %q", name, c.fates, c.limits, append(r.Against("west"), r.Missing("west")...))
		}
	}
}

func TestCallerVanishesWithinSeconds(t *testing.T) {
	d := with(machines("west", "east"), inWest("10.3.0.100", 3))
	for until, want := range map[int]bool{10: false, 17: true} {
		if found := d.watch(until).Result().HasFailed(); found != want {
			t.Errorf("after %d s: expected an outage: %t", until, want)
		}
	}
}

func TestObstaclesAreKnownFromTheFirstLook(t *testing.T) {
	both := machines("west", "east")
	caller := inWest("10.3.0.100", always)
	for name, c := range map[string]struct {
		drill  drill
		fates  []Fate
		limits []Code
	}{
		"none":              {with(both, caller), nil, nil},
		"no source":         {with(), nil, []Code{Unseen}},
		"no caller":         {with(both), nil, []Code{NoCallers}},
		"an unseen standby": {with(machines("west"), caller), nil, []Code{StandbyUnseen}},
		"no test request":   {drill{sources: []source{both, caller}, isUntested: true}, nil, []Code{NoTestRequest}},
		"a rare caller":     {with(both, caller, inWest("10.3.0.101", -900)), []Fate{Idle}, nil},
		"a long range":      {drill{sources: []source{load("west", 300, 9, 9)}, hasQuery: true}, nil, []Code{ShortHold}},
	} {
		if r := c.drill.watch(1).Obstacles(); !slices.Equal(fatesOf(r), c.fates) || !slices.Equal(codesOf(r), c.limits) {
			t.Errorf("%s: expected %v and %v, found %q", name, c.fates, c.limits, r.Missing("west"))
		}
	}
}

// A longer hold or a repaired daemon would not have helped a drill that was aborted.
func TestADrillThatEndsEarlyBlamesNothingElse(t *testing.T) {
	w := with(machines("west", "east"), node(always), pod("west", longAgo, always, &arrivalspb.Client{Requests: 10})).watch(2)
	w.EndAt(begun.Add(2 * time.Second))
	if r := w.Result(); !slices.Equal(codesOf(r), []Code{EndedEarly}) {
		t.Errorf("found %q", r.Missing("west"))
	}
}

// A pod's accepted connection counts as a successful call, so it is too early to ask for a test request.
func TestWatchedPodsWithoutACallerNeedNoTestRequest(t *testing.T) {
	w := drill{sources: []source{machines("west", "east"), node(always)}, isUntested: true}.watch(1)
	w.services[web].first.Inside[0].IsPod = true
	if r := w.Obstacles(); !slices.Equal(codesOf(r), []Code{NoCallers}) {
		t.Errorf("found %q", r.Missing("west"))
	}
}

func TestTrafficIsZeroOnlyIfASourceSeesAllCallers(t *testing.T) {
	const plain = "10.3.0.100"
	both := machines("west", "east")
	for name, c := range map[string]struct {
		drill            drill
		isKnown          bool
		calling, missing int
	}{
		"the caller has moved":     {drill: with(both, inWest(plain, 3), inEast(plain, 4)), isKnown: true},
		"it stays":                 {drill: with(both, inWest(plain, always)), calling: 1},
		"it arrives nowhere":       {drill: with(both, inWest(plain, 3)), isKnown: true, missing: 1},
		"only an Envoy is seen":    {drill: with(client("east", 0, always, true))},
		"the load has left":        {drill: drill{sources: []source{load("west", 10, 100, 0)}, hasQuery: true}, isKnown: true},
		"the query was always 0":   {drill: drill{sources: []source{load("west", 10, 0, 0)}, hasQuery: true}},
		"a caller left before it":  {drill: with(both, inWest(plain, -900)), isKnown: true},
		"a replaced machine is ok": {drill: with(both, inWest("10.1.0.9", 0)), isKnown: true},
	} {
		services, _, scope := c.drill.world()
		got := c.drill.look(30).Traffic(services[0], scope)
		if got.KnowsRequests != c.isKnown || (got.Limit == nil) != c.isKnown || len(got.Calls) != c.calling || len(got.Missing) != c.missing {
			t.Errorf("%s: found %+v", name, got)
		}
	}
}

func TestAMasqueradedPodThatStaysIsNamed(t *testing.T) {
	keeps := pod("west", longAgo, always, &arrivalspb.Client{Open: 1, HasSucceeded: true})
	against := with(machines("west", "east"), node(always), inWest(nodeAddress, always), keeps).watch(hold).Result().Against("west")
	if !strings.Contains(strings.Join(against, "\n"), "pod shop/job-1 of shop/job") {
		t.Errorf("expected the pod and its workload, found %q", against)
	}
}

// A busy replica can miss the last look. The workload's other pods have arrived, so only the open connection keeps the drill from passing.
func TestAMissingReportClosesNoConnectionOfAPod(t *testing.T) {
	calls := func(list *arrivalspb.ArrivalList, now int) {
		if now < hold-1 {
			node(always)(list, now)
			pod("west", longAgo, always, &arrivalspb.Client{Open: 1, HasSucceeded: true})(list, now)
			pod("east", 2, always, &arrivalspb.Client{Requests: 10, HasSucceeded: true})(list, now)
		}
	}
	if r := with(machines("west", "east"), calls).watch(hold).Result(); !slices.Equal(fatesOf(r), []Fate{Open}) {
		t.Errorf("expected an open connection, found %v", fatesOf(r))
	}
}

// For some minutes after one of its replicas has started, a region lacks reports although it answers.
func TestOnlyAStandbyThatFallsSilentIsNamed(t *testing.T) {
	for gap, want := range map[string][]string{"region east does not answer": {"east"}, "region north does not answer": nil} {
		lacksEast := func(list *arrivalspb.ArrivalList, _ int) {
			list.ClientRegions = []string{"west"}
			list.Gaps = []string{gap}
		}
		d := with(machines("west"), inWest("10.3.0.100", 3), lacksEast)
		services, _, scope := d.world()
		if got := d.look(30).Traffic(services[0], scope); !slices.Equal(got.UnreportedStandbys, want) {
			t.Errorf("%s: expected %v, found %+v", gap, want, got)
		}
	}
}

// At rest a daemon looks rarely, so its last look can still show the pod at the standby of an earlier evacuation.
func TestAPodDoesNotVanishAtTheFirstLook(t *testing.T) {
	earlier := pod("west", longAgo, always, &arrivalspb.Client{})
	atStandby := pod("east", longAgo, 1, &arrivalspb.Client{Requests: 10, HasSucceeded: true, IsSteady: true})
	if against := with(machines("west", "east"), node(always), earlier, atStandby).watch(1).Result().Against("west"); len(against) > 0 {
		t.Errorf("expected nothing against the drill yet, found %q", against)
	}
}
