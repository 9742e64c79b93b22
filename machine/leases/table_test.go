package leases

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/machine/lease"
	"github.com/federator/federator/peering/replication"
)

func TestAMachineThatEndsIsWithdrawnWithinFiveSeconds(t *testing.T) {
	r := newRegion(t)
	all := r.fleet(4)
	r.expect("1 2 3 4")
	r.kill(all[0])
	r.pass(2250 * time.Millisecond)
	r.expect("2 3 4")
	all[1].silent = true
	r.pass(2 * time.Second)
	r.expect("2 3 4")
	r.pass(2250 * time.Millisecond)
	r.expect("3 4")

	all[1].silent = false
	r.pass(3 * time.Second)
	r.expect("2 3 4")
	for _, m := range all[1:] {
		r.set(m)
		r.expectAccepted(m)
		r.kill(m)
	}
	r.expect("")
	r.expectEmpty()
}

func TestARefusalWithdrawsTheEndpointOfAnOverdueMachine(t *testing.T) {
	r := newRegion(t)
	r.dead[address(4)] = true // a firewall rejects the probes
	all := r.fleet(4)
	r.pass(time.Minute)
	r.dead[address(1)] = true
	r.kill(all[0])
	r.kill(all[3])
	r.pass(2 * sweepEvery)
	r.expect("1! 2 3 4")
	r.pass(reconnectWithin)
	r.expect("2 3")

	// The lease of an endpoint that still answers lasts as long as ever.
	r.kill(all[1])
	r.pass(reconnectWithin - sweepEvery)
	r.expect("2 3")
	r.pass(2 * sweepEvery)
	r.expect("3")

	// A renewal is better evidence than a probe.
	all[2].renew(r.now)
	all[2].silent = true
	r.dead[address(3)] = true
	r.pass(overdueAfter + sweepEvery)
	r.expect("3!")
	all[2].renew(r.now)
	r.pass(sweepEvery)
	r.expect("3")
	if len(r.probing) > 0 {
		t.Errorf("still probing %v", r.probing)
	}
}

func TestRenewalsChangeNothing(t *testing.T) {
	r := newRegion(t)
	r.fleet(3)
	before := r.last.Sets[0]
	r.pass(time.Minute)
	if r.last.Sets[0] != before || len(r.probing) > 0 {
		t.Errorf("a set was built, or an endpoint probed: %v", r.probing)
	}
}

func TestARemovalIsFirstAHealthChange(t *testing.T) {
	r := newRegion(t)
	m := r.fleet(2)[0]
	r.table.apply(m.client, lease.Update{Seq: 2}, r.now)
	r.table.report()
	if m.last.Seq != 2 || m.last.Published {
		t.Errorf("the withdrawal was confirmed before it was published: %+v", m.last)
	}
	updates, _ := r.table.updates(r.now)
	if len(updates) != 2 || updates[0].Sets[0].Endpoints[0].Health != catalog.Draining || len(updates[1].Sets[0].Endpoints) != 1 {
		t.Errorf("expected a draining endpoint, and then none: %+v", updates)
	}
}

func draining(n int) lease.Registration {
	r := registration(n)
	r.Health = catalog.Draining
	return r
}

func TestADrainingMachineLearnsThatItsClientsHaveNowhereToGo(t *testing.T) {
	r := newRegion(t)
	r.table.hasAlternative = func(name catalog.ServiceName) bool {
		b, _ := r.published(name)
		return slices.ContainsFunc(b.Health, catalog.Health.Available)
	}
	all := r.fleet(2)
	r.set(all[0], draining(1))
	if last := all[0].last; !last.Published || len(last.Last) > 0 {
		t.Errorf("beside a healthy endpoint, the report is %+v", last)
	}
	r.set(all[1], draining(2))
	r.pass(reviewEvery)
	for _, m := range all {
		if len(m.last.Last) != 1 {
			t.Errorf("without a healthy endpoint, the report is %+v", m.last)
		}
		r.kill(m)
	}
	r.pass(5 * time.Second)
	r.expect("")
	if len(r.table.losses) > 0 {
		t.Errorf("a clean stop counts as a loss: %v", r.table.losses)
	}
}

func TestADrainingMachineMakesWayForItsSuccessor(t *testing.T) {
	for name, successor := range map[string]int{"on the same machine": 1, "with the token's only place": 2} {
		r := newRegion(t)
		connect := func(n int, instance uint64) *machine {
			grant := grantOf(n)
			grant.Machines = 1
			return r.connectAs(grant, instance, address(n), registration(n))
		}
		old := connect(1, 1)
		r.set(old, draining(1))
		if next := connect(successor, 2); !next.last.Published || len(next.last.Refused) > 0 {
			t.Errorf("%s: the report is %+v", name, next.last)
		}
		r.pass(2 * reviewEvery)
		r.set(old)
		r.expect(fmt.Sprint(successor))
	}
}

func TestAFaultKeepsTheEndpointsAndProbesDecide(t *testing.T) {
	silence := func(all []*machine) {
		for _, m := range all {
			m.silent = true
		}
	}
	for name, fault := range map[string]func(r *region, all []*machine){
		"all machines are cut off": func(_ *region, all []*machine) { silence(all) },
		"all connections end": func(r *region, all []*machine) {
			for _, m := range all {
				r.kill(m)
			}
		},
		"all machines of one service are cut off": func(r *region, all []*machine) {
			for n := 100; n < 130; n++ {
				other := registration(n)
				other.Service.Name = "other"
				r.connect(n, other)
			}
			silence(all)
		},
		"the owner changes": func(r *region, _ []*machine) { r.changeOwner() },
		"the process was paused": func(r *region, all []*machine) {
			r.now = r.now.Add(time.Minute)
			r.paused = time.Minute
			silence(all[:1])
			for _, m := range all[1:] {
				m.renew(r.now)
			}
		},
		"there is no leader": func(r *region, all []*machine) {
			r.noLeader = true
			silence(all[:1])
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegion(t)
			fault(r, r.fleet(3))
			r.pass(2 * time.Minute)
			r.expect("1 2 3")
			r.noLeader = false
			r.dead[address(1)] = true
			r.pass(time.Second)
			r.expect("1! 2 3")
			r.pass(31 * time.Second)
			r.expect("2 3")
		})
	}
}

func TestTheLastEndpointsOutlastALongFault(t *testing.T) {
	r := newRegion(t)
	r.fleet(2)
	r.changeOwner()
	r.dead[address(1)], r.dead[address(2)] = true, true
	r.pass(time.Minute)
	r.now = r.now.Add(23 * time.Hour)
	r.pass(time.Minute)
	r.expect("1! 2!")
	r.now = r.now.Add(time.Hour)
	r.pass(2 * time.Second)
	r.expect("")
	r.expectEmpty()
}

func TestMachinesThatReturnNeedNoWrite(t *testing.T) {
	r := newRegion(t)
	all := r.fleet(3)
	for _, m := range all {
		m.silent = true
	}
	r.pass(10 * time.Second)
	for _, m := range all {
		m.silent = false
	}
	r.pass(10 * time.Second)
	if len(r.probing) > 0 {
		t.Errorf("still probing %v", r.probing)
	}
	before := fmt.Sprint(r.sets[checkout])
	r.changeOwner()
	for n := 1; n <= 3; n++ {
		r.expectAccepted(r.connect(n, registration(n)))
	}
	r.pass(sweepEvery) // a new lease is probed until it has answered
	if after := fmt.Sprint(r.sets[checkout]); after != before || len(r.probing) > 0 {
		t.Errorf("the set changed from %s to %s, or is probed: %v", before, after, r.probing)
	}
}

func TestAWithdrawalReachesANewOwner(t *testing.T) {
	r := newRegion(t)
	r.fleet(2)
	r.changeOwner()
	withdrawn := []lease.Key{registration(1).Key(), registration(2).Key()}
	r.table.apply(r.connect(1).client, lease.Update{Seq: 2, Withdrawn: withdrawn}, r.now)
	r.settle()
	r.expect("2") // which is not its own
	r.expectAccepted(r.machines[0])
}

func TestAnEarlierConnectionCannotUndoAWithdrawal(t *testing.T) {
	r := newRegion(t)
	earlier := r.connectAs(grantOf(1), 7, address(1), registration(1))
	r.connectAs(grantOf(1), 7, address(1))
	r.pass(3 * time.Second)
	r.expect("")
	if earlier.last.Refusal == nil {
		t.Error("the earlier connection is still open")
	}
}

func TestAMachineStaysWithinItsToken(t *testing.T) {
	for words, change := range map[string]func(*lease.Registration){
		"but not bank/checkout":         func(r *lease.Registration) { r.Service.Namespace = "bank" },
		"is not in 10.0.0.0/16":         func(r *lease.Registration) { r.Address = netip.MustParseAddr("10.1.0.1") },
		"needs the identity shop/admin": func(r *lease.Registration) { r.Sidecar = "admin" },
	} {
		r := newRegion(t)
		wrong := registration(1)
		change(&wrong)
		r.expectRefused(r.connect(1, wrong), words, true)
		if len(r.sets)+len(r.table.services) > 0 {
			t.Errorf("%s: found %v", words, r.sets)
		}
	}
}

func TestAMachineCannotReplaceAnotherOnesEndpoint(t *testing.T) {
	r := newRegion(t)
	first := r.fleet(2)[0]
	sick := registration(1)
	sick.Health = catalog.Unhealthy
	r.expectRefused(r.connect(3, sick), "another machine", false)
	second := r.connect(1, registration(1))
	r.expectRefused(second, "another process", false)
	r.set(r.machines[2])
	r.expect("1 2")

	r.kill(first)
	r.pass(1250 * time.Millisecond)
	r.expectAccepted(second)

	r.changeOwner()
	r.expectRefused(r.connect(3, sick), "another machine", false)
	r.expectAccepted(r.connectAs(grantOf(4), 1, address(2), registration(2)))
	r.expect("1 2")
}

func TestATokenLimitsItsMachines(t *testing.T) {
	r := newRegion(t)
	connect := func(n int) *machine {
		g := grantOf(n)
		g.Machines = 1
		return r.connectAs(g, 1, address(n), registration(n))
	}
	connect(1)
	r.expectRefused(connect(2), "in use by the 1 machines", false)
	third := grantOf(3)
	third.Machines = 1
	if err := r.table.admit(newClient(third, 1, address(3), nil, r.now)); err == nil {
		t.Error("a third machine was connected")
	}

	// The last endpoint is kept although it is dead. It must not keep its replacement out.
	r.changeOwner()
	r.dead[address(1)] = true
	replacement := connect(2)
	r.pass(2 * time.Second)
	r.expectAccepted(replacement)
}

func TestARevokedTokenLosesEvenItsHeldEndpoints(t *testing.T) {
	r := newRegion(t)
	r.fleet(2)
	other := grantOf(3)
	other.TokenID = "u"
	r.connectAs(other, 1, address(3), registration(3))
	r.changeOwner()
	m := r.connect(1, registration(1))
	r.table.revoke("t", "it was revoked", r.now)
	r.pass(2 * time.Second)
	r.expect("3")
	if m.last.Refusal == nil || !m.last.Refusal.Permanent {
		t.Errorf("the machine was told %+v", m.last)
	}
}

func TestThePortsOfAServiceThatOnlyMachinesHave(t *testing.T) {
	r := newRegion(t)
	first := r.connect(1, registration(1))
	second := r.connect(2, registration(2, tcp("http", 81), tcp("admin", 90)))
	r.expectPorts(tcp("http", 80))
	if got := r.sets[checkout].Endpoints[1].Ports["http"]; got != 81 {
		t.Errorf("the second endpoint has port %d", got)
	}
	r.set(first)
	r.expectPorts(tcp("http", 81), tcp("admin", 90))
	r.set(first, registration(1))
	r.expectRefused(first, `port "admin"`, false)
	r.set(second)
	r.pass(2 * time.Second)
	r.expectAccepted(first)
	r.expectPorts(tcp("http", 80))
}

func TestMachinesFollowWhatTheFileDeclares(t *testing.T) {
	r := newRegion(t)
	one := r.connect(1, registration(1, tcp("", 8080)))
	two := r.connect(2, registration(2))
	r.declare(nil, 2, 9)
	r.pass(2 * time.Second)
	r.expect("2 9 1")
	r.expectAccepted(one)
	r.expectRefused(two, "has this endpoint already", false)

	r.declare(nil, 9)
	r.pass(2 * time.Second)
	r.expect("9 1 2")

	for words, change := range map[string]func(*catalog.EndpointSet){
		`port "grpc"`:      func(s *catalog.EndpointSet) { s.Ports = append(s.Ports, tcp("grpc", 90)) },
		"identity shop/db": func(s *catalog.EndpointSet) { s.Identities = []string{"shop/db"} },
		"is not exported":  func(s *catalog.EndpointSet) { s.Unexported = true },
		`source "api"`:     func(s *catalog.EndpointSet) { s.Source = "api" },
	} {
		r.declare(change, 9)
		r.pass(2 * time.Second)
		r.expect("9")
		r.expectRefused(two, words, false)
	}
	r.declare(func(s *catalog.EndpointSet) { s.Identities = []string{"spiffe://example.org/ns/shop/sa/web"} }, 9)
	r.pass(2 * time.Second)
	r.expect("9 1 2")
}

func TestTheLargestServiceCanBeReplicated(t *testing.T) {
	for name, c := range map[string]struct {
		ports int
		zone  string
		full  bool
	}{"usual": {1, "us-west-1a", true}, "large": {lease.MaxPorts, strings.Repeat("z", 63), false}} {
		r := newRegion(t)
		for n := 1; n <= 10_001; n++ {
			var ports []catalog.Port
			for i := range c.ports {
				ports = append(ports, tcp(fmt.Sprint("port-number-", i), uint16(20_000+n+i)))
			}
			reg := registration(n, ports...)
			reg.Zone = c.zone
			if c.full {
				reg.Ports[0].Name = "http"
			}
			grant := grantOf(n)
			grant.TokenID = "0123456789abcdef"
			r.table.claim(newClient(grant, 1, address(n), nil, r.now), reg, r.now)
		}
		updates, size := r.table.updates(r.now)
		bytes := proto.Size(replication.SetToPB(updates[0].Sets[0]))
		if bytes > 2<<20 || size > 10_000 || c.full && size < 10_000 {
			t.Errorf("%s: %d endpoints have %d bytes", name, size, bytes)
		}
	}
}

// Whatever has happened, the endpoints end up as the running machines want them, and the table frees the rest.
func TestTheTableConverges(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := newRegion(t)
		running := map[int]*machine{}
		for range rapid.IntRange(1, 25).Draw(rt, "steps") {
			n := rapid.IntRange(1, 4).Draw(rt, "machine")
			m := running[n]
			switch step := rapid.IntRange(0, 6).Draw(rt, "step"); {
			case step == 0:
				r.changeOwner()
				clear(running)
			case step == 1:
				r.noLeader = !r.noLeader
			case step == 2:
				r.pass(time.Duration(rapid.IntRange(1, 5).Draw(rt, "seconds")) * time.Second)
			case m == nil:
				running[n] = r.connect(n, registration(n))
			case step == 3:
				r.kill(m)
				delete(running, n)
			case step == 4:
				m.silent = !m.silent
			case step == 5:
				r.set(m)
			default:
				r.set(m, registration(n))
			}
		}
		r.noLeader = false
		var want []string
		for n := 1; n <= 4; n++ {
			if m := running[n]; m != nil {
				r.kill(m)
			}
			r.dead[address(n)] = n%2 == 0
			if n%2 == 1 {
				running[n] = r.connect(n, registration(n))
				want = append(want, fmt.Sprint(n))
			}
		}
		r.pass(40 * time.Second)
		r.expect(strings.Join(want, " "))
		for _, m := range []*machine{running[1], running[3]} {
			r.expectAccepted(m)
			r.set(m)
			r.kill(m)
		}
		r.settle()
		r.expectEmpty()
	})
}

func TestManyArrivalsArePublishedInFewBatches(t *testing.T) {
	const perSecond, all = 500, 2000
	batches := 0
	for size, arrivals := 0, 1; size < all; batches++ {
		size += arrivals
		arrivals = int(batchPause(size, arrivals).Seconds() * perSecond)
	}
	if batches > 15 {
		t.Errorf("expected at most 15 batches in four seconds, found %d", batches)
	}
	if pause := batchPause(100, 1); pause > 30*time.Millisecond {
		t.Errorf("expected a short pause after one arrival, found %s", pause)
	}
	if pause := batchPause(100, 1); pause != batchPause(100, 0) {
		t.Errorf("expected no longer pause after one arrival than after none, found %s", pause)
	}
}
