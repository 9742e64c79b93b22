package demand

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/suite"
)

// The simulation runs the real meter, filter, publication, table and resolution in virtual time, in steps of a second.
const (
	// An endpoint refuses requests above serverLimit, and the policy declares 80 % of that.
	serverLimit, declaredRate = 100, 80
	retries                   = 2
	// An autoscaler looks once a minute, aims at scaleTarget requests for each endpoint, and its endpoints take scaleDelay to start.
	scaleTarget, scaleDelay = 70, 180
	// A report or a publication is up to maxLateness seconds late.
	maxLateness = 5
	// eventAt is when a scenario's event happens, in seconds.
	eventAt = 120
)

var checkout = catalog.ServiceName{Namespace: "shop", Name: "checkout"}

type simRegion struct {
	name      string
	endpoints int
	dead      bool
	// rate is what its users send, and claimed is the factor by which its reports are wrong.
	rate, claimed float64

	meter       *meter
	publication *publication
	table       *table
	demand      []catalog.Demand
	// unreported are the attempts since the last report.
	unreported float64
	lastReport int
	nextReport int
	nextRead   map[string]int

	shares    map[string]float64
	scaleTo   int
	scaleAt   int
	direction float64 // of the last move of its clients' local share
	turnedAt  float64 // that share at the end of the move
}

// outcome counts from the event on.
type outcome struct {
	sent, failed float64
	// updates counts how often the clients of any region got new weights, and turns how often their local share
	// moved by 5 points against its previous move.
	updates, turns int
}

type simulation struct {
	random    *rand.Rand
	regions   []*simRegion
	policy    catalog.Policy
	autoscale bool
	changed   bool // since the last resolution
	outcome
}

func newSimulation(seed uint64, withCapacity bool) *simulation {
	s := &simulation{random: rand.New(rand.NewPCG(seed, 1)), changed: true}
	if withCapacity {
		s.policy.Capacity = &catalog.Capacity{RequestsPerEndpoint: declaredRate}
	}
	for i, size := range []int{14, 12, 12, 10, 8} {
		r := &simRegion{
			name: fmt.Sprint("r", i), endpoints: size, rate: 0.7 * serverLimit * float64(size), claimed: 1,
			meter: newMeter(time.Time{}), publication: newPublication(nil), nextRead: map[string]int{}, turnedAt: 1,
		}
		r.table = newTable(func(demand map[catalog.ServiceName][]catalog.Demand) {
			r.demand = demand[checkout]
			s.changed = true
		})
		s.regions = append(s.regions, r)
	}
	return s
}

func (s *simulation) run(seconds int, event func(*simulation)) outcome {
	for second := range eventAt + seconds {
		if second == eventAt {
			s.outcome = outcome{}
			event(s)
			s.changed = true
		}
		if s.changed {
			s.resolve()
		}
		s.scale(second, s.send())
		s.publish(second)
	}
	return s.outcome
}

// resolve gives the clients of each region the shares that its replica computes.
func (s *simulation) resolve() {
	s.changed = false
	var backends []catalog.Backend
	for _, r := range s.regions {
		health := catalog.Healthy
		if r.dead {
			health = catalog.Unhealthy
		}
		set := &catalog.EndpointSet{Endpoints: slices.Repeat([]catalog.Endpoint{{Health: health}}, r.endpoints)}
		backends = append(backends, catalog.Backend{Region: r.name, Set: set})
	}
	for _, r := range s.regions {
		shares := map[string]float64{}
		for _, p := range locality.Resolve(locality.Input{
			Service:    &catalog.Service{Name: checkout, Backends: backends, Demand: r.demand},
			Conditions: &catalog.Conditions{Region: r.name, Policies: persistent.Of(map[string]catalog.Policy{checkout.String(): s.policy})},
		}).Priorities {
			shares[p.Localities[0].Region] = float64(p.Localities[0].Weight) / locality.Unit
		}
		if !maps.Equal(shares, r.shares) {
			s.updates++
		}
		r.shares = shares
		move := shares[r.name] - r.turnedAt
		if move*r.direction > 0 || math.Abs(move) >= 0.05 {
			if move*r.direction < 0 {
				s.turns++
			}
			r.direction = move
			r.turnedAt = shares[r.name]
		}
	}
}

// send sends the requests of one second with their retries, and returns the attempts that each region got.
func (s *simulation) send() (attempts map[string]float64) {
	attempts = map[string]float64{}
	pending := make([]float64, len(s.regions))
	for i, r := range s.regions {
		pending[i] = max(0, r.rate+s.random.NormFloat64()*math.Sqrt(r.rate))
		s.sent += pending[i]
	}
	for range 1 + retries {
		arriving, refused := map[string]float64{}, map[string]float64{}
		for i, r := range s.regions {
			r.unreported += pending[i]
			for to, share := range r.shares {
				arriving[to] += pending[i] * share
			}
		}
		for _, r := range s.regions {
			room := max(0, float64(r.endpoints*serverLimit)-attempts[r.name])
			refused[r.name] = max(0, 1-room/max(1e-9, arriving[r.name]))
			attempts[r.name] += arriving[r.name]
		}
		for i, r := range s.regions {
			var again float64
			for _, to := range s.regions {
				again += pending[i] * r.shares[to.name] * refused[to.name]
			}
			pending[i] = again
		}
	}
	for _, failed := range pending {
		s.failed += failed
	}
	return attempts
}

func (s *simulation) scale(second int, attempts map[string]float64) {
	for _, r := range s.regions {
		// Like an HPA, it sees at most the load that the endpoints can serve, and ignores a tenth.
		load := min(attempts[r.name]/float64(r.endpoints), serverLimit)
		switch {
		case !s.autoscale || r.dead:
		case r.scaleTo > 0 && second >= r.scaleAt:
			r.endpoints = r.scaleTo
			r.scaleTo = 0
			s.changed = true
		case r.scaleTo == 0 && second%60 == 0 && math.Abs(load/scaleTarget-1) > 0.1:
			r.scaleTo = max(1, int(math.Ceil(float64(r.endpoints)*load/scaleTarget)))
			r.scaleAt = second + scaleDelay
		}
	}
}

func (s *simulation) publish(second int) {
	now := time.Time{}.Add(time.Duration(second) * time.Second)
	for _, r := range s.regions {
		if second >= r.nextReport {
			k := key{service: checkout, client: catalog.Locality{Region: r.name}}
			r.meter.add(now, k, uint64(r.unreported*r.claimed), time.Duration(second-r.lastReport)*time.Second, 0)
			r.unreported = 0
			r.lastReport = second
			r.nextReport = second + 2
			if s.random.IntN(100) == 0 {
				r.nextReport += 1 + s.random.IntN(maxLateness)
			}
		}
		r.publication.step(r.meter.read(now))
	}
	for _, r := range s.regions {
		for _, from := range s.regions {
			if second >= r.nextRead[from.name] {
				cursor := r.table.cursor(from.name)
				r.table.apply(from.name, cursor, from.publication.after(cursor), now)
				r.table.flush()
				r.nextRead[from.name] = second + 1 + s.random.IntN(maxLateness)
			}
		}
	}
}

// TestSimulatedTrafficIsStable logs the table of capacity in test/SIMULATIONS.md.
//
// Five regions run at 70 % of their servers' limit, with a capacity of 80 %. Clients retry twice, and reports and published rates
// are up to 5 s late. An autoscaler's new endpoints take 3 minutes. An update is a change of one region's weights, and a turn is
// a reversal of its local share by 5 points or more.
//
// The false report costs requests only in the seconds in which some regions have not received it yet. When a region reports
// nothing, only the retries of others reveal its load. Traffic then returns to it about every 10 minutes, until the retries begin
// again.
func TestSimulatedTrafficIsStable(t *testing.T) {
	const seconds = 1800
	seeds := 1
	if suite.Full.Selected() {
		seeds = 5
	}
	for _, c := range []struct {
		name  string
		event func(*simulation)
		// The limits are for each run. failed is in seconds of all traffic.
		failed         float64
		updates, turns int
	}{
		{"steady load", func(*simulation) {}, 0, 10, 2},
		{"one region is full", func(s *simulation) { s.regions[4].rate *= 1.5 }, 0.3, 20, 2},
		{"the largest region fails", func(s *simulation) { s.regions[0].dead = true }, 0.01, 20, 2},
		{"it fails, and the others scale slowly", func(s *simulation) {
			s.regions[0].dead = true
			s.autoscale = true
		}, 0.01, 30, 8},
		{"a region's demand triples, and it scales slowly", func(s *simulation) {
			s.regions[4].rate *= 3
			s.autoscale = true
		}, 2.5, 40, 10},
		// The region spreads its traffic up to maxLateness before the others make room.
		{"a region reports 1,000 times too much", func(s *simulation) { s.regions[4].claimed = 1000 }, 0.2, 20, 2},
		{"a region reports nothing, and another fails", func(s *simulation) {
			s.regions[1].claimed = 0
			s.regions[0].dead = true
		}, 30, 200, 80},
	} {
		var worst outcome
		var failedBefore float64
		for seed := range uint64(seeds) {
			with, without := newSimulation(seed, true).run(seconds, c.event), newSimulation(seed, false).run(seconds, c.event)
			failed := with.failed / with.sent * seconds
			if failed > c.failed || with.updates > c.updates || with.turns > c.turns {
				t.Errorf("%s, seed %d: %+v with a capacity, and %+v without", c.name, seed, with, without)
			}
			worst.failed = max(worst.failed, 100*with.failed/with.sent)
			worst.updates = max(worst.updates, with.updates)
			worst.turns = max(worst.turns, with.turns)
			failedBefore = max(failedBefore, 100*without.failed/without.sent)
		}
		t.Logf("| %s | %.3f %% | %.3f %% | %d | %d |", c.name, failedBefore, worst.failed, worst.updates, worst.turns)
	}
}
