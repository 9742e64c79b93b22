package replica

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

var dbService = catalog.ServiceName{Namespace: "shop", Name: "db"}

// simDatabase has one server in each region, whose health check passes while it takes writes. The first one does at the start.
type simDatabase struct {
	*simFederation
	takesWrites map[string]*atomic.Bool // by region
	servers     map[string]*http.Server
}

func simulateDatabase(t *testing.T, replicas []int, scenario func(*simDatabase)) {
	simulate(t, replicas, func(f *simFederation) {
		db := &simDatabase{simFederation: f, takesWrites: map[string]*atomic.Bool{}, servers: map[string]*http.Server{}}
		for _, region := range f.regions {
			db.takesWrites[region.name] = new(atomic.Bool)
			db.startServer(region)
			db.list(region)
		}
		db.takesWrites["r1"].Store(true)
		f.wait(5 * time.Second)
		ctx, cancel := commandContext()
		defer cancel()
		must.Get(f.node(1, 1).objects().Apply(ctx, requests.Policy(dbService.String(), `{"singleWriter": true}`)))
		db.require("r1", f.node(1, 1))
		f.wait(25 * time.Second)
		scenario(db)
		db.end()
	})
}

func (db *simDatabase) startServer(region *simRegion) {
	takesWrites, address := db.takesWrites[region.name], region.address(230)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !takesWrites.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	listener := must.Get(db.t.network.Host(address).Listen("tcp", address.String()+":80"))
	go func() { _ = server.Serve(listener) }()
	db.t.Cleanup(func() { _ = server.Close() })
	db.servers[region.name] = server
}

func (db *simDatabase) list(region *simRegion) {
	address := region.address(230)
	ctx, cancel := commandContext()
	defer cancel()
	const document = "services: [{name: %s, ports: [{port: 80}], check: {http: {path: /}, interval: 500ms}, endpoints: [{address: %s}]}]"
	must.Get(region.nodes[0].objects().Apply(ctx, requests.Services(fmt.Sprintf(document, dbService, address))))
}

// set promotes or demotes the server of a region, as the database's own tools would.
func (db *simDatabase) set(region string, takesWrites bool) {
	db.logf("the database in %s takes writes: %t", region, takesWrites)
	db.takesWrites[region].Store(takesWrites)
}

// named returns the regions to which a replica sends its clients.
func (db *simDatabase) named(n *simNode) string {
	var regions []string
	_, serving := resolve(n, dbService)
	for _, e := range serving {
		regions = append(regions, db.regionOf(e.Address).name)
	}
	return strings.Join(regions, " and ")
}

// require fails the test unless some replicas, by default all, name a region. That is empty for none.
func (db *simDatabase) require(region string, nodes ...*simNode) {
	db.t.Helper()
	if nodes == nil {
		nodes = db.running()
	}
	for _, n := range nodes {
		if got := db.named(n); got != region {
			db.t.Fatalf("%s names %q as the primary, want %q", n, got, region)
		}
	}
}

// keep is like require, for each moment of a time.
func (db *simDatabase) keep(d time.Duration, region string, nodes ...*simNode) {
	db.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		db.require(region, nodes...)
	}
}

func (db *simDatabase) requireProblems(n *simNode, want ...string) {
	db.t.Helper()
	ofService := slices.DeleteFunc(db.problems(n), func(p *pb.Problem) bool { return !strings.Contains(p.GetSubject(), dbService.String()) })
	if got := lists.Map(ofService, (*pb.Problem).GetCode); !slices.Equal(got, want) {
		db.t.Errorf("check at %s reports %v, want %v", n, got, want)
	}
}

func (db *simDatabase) promote(n *simNode, r *primarypb.PromoteRequest) (*primarypb.Primary, error) {
	ctx, cancel := commandContext()
	defer cancel()
	r.Service = dbService.String()
	result, err := n.primaries(n.store()).Promote(ctx, r)
	return result.GetPrimary(), err
}

// loseFirstRegion cuts it off, and promotes the second one.
func (db *simDatabase) loseFirstRegion() {
	db.split(allPackets, 1)
	db.wait(6 * time.Second)
	db.require("", db.node(2, 1))
	db.set("r2", true)
	db.wait(2 * time.Second)
	db.require("r2", db.node(2, 1))
}

func TestPrimary(t *testing.T) {
	run := func(name string, replicas []int, scenario func(*simDatabase)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulateDatabase(t, replicas, scenario)
		})
	}
	run("an old primary gets no call", []int{1, 1}, func(db *simDatabase) {
		old := db.node(1, 1)
		db.requireProblems(old)
		db.loseFirstRegion()
		db.restart(old)
		db.keep(20*time.Second, "", old)
		db.requireProblems(old, "no-primary")
		db.heal()
		for range 1000 {
			time.Sleep(30 * time.Millisecond)
			if db.named(old) == "r1" {
				db.t.Fatal("the old primary has named itself on its return")
			}
		}
		db.require("r2")
		db.requireProblems(old, "two-primaries")
		db.set("r2", false)
		db.wait(2 * time.Second)
		db.keep(time.Minute, "")
		if _, err := db.promote(old, &primarypb.PromoteRequest{To: "r1"}); err == nil {
			db.t.Error("an old primary was promoted without force")
		}
		must.Get(db.promote(old, &primarypb.PromoteRequest{To: "r1", Force: true}))
		db.wait(time.Second)
		db.require("r1")
	})
	run("a former primary succeeds again once it has been a standby", []int{1, 1}, func(db *simDatabase) {
		db.loseFirstRegion()
		db.heal()
		db.set("r1", false)
		db.wait(40 * time.Second)
		db.requireProblems(db.node(1, 1))
		db.set("r2", false)
		db.set("r1", true)
		db.wait(3 * time.Second)
		db.require("r1")
	})
	run("a standby that was promoted beside the primary does not succeed", []int{1, 1}, func(db *simDatabase) {
		db.set("r2", true)
		db.keep(25*time.Second, "r1")
		db.set("r1", false)
		db.wait(2 * time.Second)
		db.keep(20*time.Second, "")
	})
	run("a stopped old primary is no standby", []int{1, 1}, func(db *simDatabase) {
		must.Get(db.promote(db.node(1, 1), &primarypb.PromoteRequest{To: "r2"}))
		must.OK(db.t, db.servers["r1"].Close())
		db.set("r2", true)
		db.wait(90 * time.Second)
		db.require("r2")
		db.requireProblems(db.node(2, 1), "no-standby")
		if _, err := db.promote(db.node(2, 1), &primarypb.PromoteRequest{To: "r1"}); err == nil {
			db.t.Error("the traffic was stopped for a server that does not run")
		}
		db.set("r2", false)
		db.startServer(db.regions[0])
		db.wait(2 * time.Second)
		db.keep(30*time.Second, "")
	})
	run("a policy that would stop the traffic is refused", []int{1, 1}, func(db *simDatabase) {
		apply := func(spec string) error {
			ctx, cancel := commandContext()
			defer cancel()
			_, err := db.node(1, 1).objects().Apply(ctx, requests.Policy(dbService.String(), spec))
			return err
		}
		must.OK(db.t, apply("{}"))
		db.set("r1", false)
		db.set("r2", true)
		db.wait(3 * time.Second)
		if err := apply(`{"singleWriter": true}`); rpc.Reason(err) != "NEEDS_FORCE" {
			db.t.Errorf("with an outdated record, got %v", err)
		}
		db.set("r1", true)
		db.wait(3 * time.Second)
		must.OK(db.t, apply(`{"singleWriter": true}`))
	})
	run("a region that restarts alone waits for an operator", []int{3, 1}, func(db *simDatabase) {
		db.split(allPackets, 2)
		for _, n := range db.regions[0].nodes { // one by one, they keep the confirmation
			db.restart(n)
			db.wait(10 * time.Second)
			db.require("r1", db.regions[0].nodes...)
		}
		for _, step := range []func(*simNode){db.kill, db.start} {
			for _, n := range db.regions[0].nodes {
				step(n)
			}
		}
		db.keep(20*time.Second, "", db.regions[0].nodes...)
		confirmed := must.Get(db.promote(db.node(1, 2), &primarypb.PromoteRequest{To: "r1", Force: true}))
		db.wait(time.Second)
		db.require("r1", db.regions[0].nodes...)
		if confirmed.GetTerm() != 1 {
			db.t.Errorf("the confirmation made the term %d, which could outrank a promotion elsewhere", confirmed.GetTerm())
		}
	})
	run("a switch is undone, and another is finished in a third region", []int{1, 1, 1}, func(db *simDatabase) {
		must.Get(db.promote(db.node(3, 1), &primarypb.PromoteRequest{To: "r2", Command: "running"}))
		db.keep(5*time.Second, "")
		for _, r := range []*primarypb.PromoteRequest{{Undo: true}, {To: "r2", Command: "running"}} {
			if _, err := db.promote(db.node(2, 1), r); err == nil {
				db.t.Errorf("%v was accepted while another operator's command runs", r)
			}
		}
		must.Get(db.promote(db.node(2, 1), &primarypb.PromoteRequest{Undo: true, Force: true}))
		db.wait(time.Second)
		db.require("r1")

		begun := must.Get(db.promote(db.node(1, 1), &primarypb.PromoteRequest{To: "r2", Command: "running"}))
		db.set("r1", false)
		db.set("r2", true)
		db.keep(5*time.Second, "")
		must.Get(db.promote(db.node(1, 1), &primarypb.PromoteRequest{To: "r2", Command: "failed", Term: begun.GetTerm()}))
		db.keep(5*time.Second, "")
		if _, err := db.promote(db.node(3, 1), &primarypb.PromoteRequest{Undo: true}); err == nil {
			db.t.Error("a switch was undone although its target takes writes")
		}
		finished := must.Get(db.promote(db.node(3, 1), &primarypb.PromoteRequest{To: "r2"}))
		db.wait(time.Second)
		db.require("r2")
		if finished.GetRehearsed() == nil {
			db.t.Error("the switch does not count as a rehearsal")
		}
	})
	run("of two operators at once, at most one runs a command", []int{1, 1, 1}, func(db *simDatabase) {
		for delay := time.Duration(0); delay < 100*time.Millisecond; delay += 7 * time.Millisecond {
			if runs := db.promoteTwice(db.node(2, 1), db.node(3, 1), delay); runs != 1 {
				db.t.Errorf("%s apart, %d commands would run", delay, runs)
			}
			db.wait(time.Second)
			must.Get(db.promote(db.node(1, 1), &primarypb.PromoteRequest{Undo: true, Force: true}))
			db.wait(time.Second)
		}
	})
}

// promoteTwice lets two operators each promote their own region, and returns how many may run their command.
func (db *simDatabase) promoteTwice(first, second *simNode, delay time.Duration) int32 {
	var runs atomic.Int32
	var operators sync.WaitGroup
	for _, n := range []*simNode{first, second} {
		operators.Go(func() {
			if p, err := db.promote(n, &primarypb.PromoteRequest{To: n.home.name, Command: "running"}); err == nil && p.GetSwitchingTo() != "" {
				runs.Add(1)
			}
		})
		time.Sleep(delay)
	}
	operators.Wait()
	return runs.Load()
}

// TestPrimaries plays partitions, restarts, restores, promotions of the database and two operators. Regions that can talk to each
// other must never name two primaries, and no replica's term may fall.
//
//	FEDERATOR_SUITES=full FEDERATOR_SEED=17 go test ./replica -run TestPrimaries -seeds 1
func TestPrimaries(t *testing.T) {
	count := uint64(4)
	if suite.Full.Selected() {
		count = 200
	}
	first := must.Get(strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64))
	for seed := first; seed < first+cmp.Or(*emergencySeeds, count); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 0))
			simulateDatabase(t, slices.Repeat([]int{1}, 2+random.IntN(2)), func(db *simDatabase) {
				p := &primaryPlay{simDatabase: db, random: random, terms: map[*Replica]uint64{}, differs: map[[2]*simNode]time.Time{}}
				for _, region := range db.regions {
					db.takeBackup(region.nodes[0])
				}
				for range 25 {
					p.step()
					p.watch(time.Duration(random.IntN(8000)) * time.Millisecond)
				}
			})
		})
	}
}

type primaryPlay struct {
	*simDatabase
	random *rand.Rand
	terms  map[*Replica]uint64
	// differs is since when two replicas that can talk have named different primaries.
	differs map[[2]*simNode]time.Time
}

func (p *primaryPlay) anyNode() *simNode { return choose(p.random.Int(), p.running()...) }

func (p *primaryPlay) step() {
	n, other := p.anyNode(), p.anyNode()
	switch p.random.IntN(12) {
	case 0, 1:
		p.split(allPackets, n.home.number)
	case 2, 3:
		p.heal()
	case 4:
		p.restart(n)
	case 5:
		p.restore(n.home, false)
	case 6, 7:
		p.set(n.home.name, !p.takesWrites[n.home.name].Load())
	case 8:
		p.logf("operators at %s and %s promote their regions", n, other)
		p.promoteTwice(n, other, time.Duration(p.random.IntN(50))*time.Millisecond)
	default:
		request := &primarypb.PromoteRequest{To: other.home.name, Undo: p.random.IntN(4) == 0, Force: p.random.IntN(2) == 0}
		result, err := p.promote(n, request)
		p.logf("command at %s: promote %v: %v, %v", n, request, result, err)
	}
}

// canTalk is true while the replica of one region has a current stream from the other.
func canTalk(a, b *simNode) bool {
	return a.importer.Synced(b.home.name) && b.importer.Synced(a.home.name)
}

func (p *primaryPlay) watch(d time.Duration) {
	// A record takes a moment to travel.
	const inTransit = 500 * time.Millisecond
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		for _, a := range p.running() {
			if s := a.catalog.Service(dbService); s != nil && s.Primary != nil {
				if s.Primary.Term() < p.terms[a.Replica] {
					p.violation("the term at %s has fallen from %d to %d", a, p.terms[a.Replica], s.Primary.Term())
				}
				p.terms[a.Replica] = s.Primary.Term()
			}
			for _, b := range p.running() {
				pair := [2]*simNode{a, b}
				named := strings.Fields(p.named(a) + " " + p.named(b))
				isConnected := a == b || canTalk(a, b) && p.lostPackets(a.addr, b.addr)+p.lostPackets(b.addr, a.addr) == 0
				switch {
				case !isConnected || len(slices.Compact(named)) < 2:
					delete(p.differs, pair)
				case p.differs[pair].IsZero():
					p.differs[pair] = time.Now()
				case time.Since(p.differs[pair]) > inTransit:
					p.t.Fatalf("%s and %s name the primaries %v", a, b, named)
				}
			}
		}
	}
}

// end requires that one command ends any state.
func (db *simDatabase) end() {
	db.heal()
	for region, takesWrites := range db.takesWrites {
		takesWrites.Store(region == "r2")
	}
	db.wait(40 * time.Second)
	must.Get(db.promote(db.node(1, 1), &primarypb.PromoteRequest{To: "r2", Force: true}))
	db.wait(time.Second)
	db.require("r2")
}
