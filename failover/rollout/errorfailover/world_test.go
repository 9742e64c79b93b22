package errorfailover

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/test/support/must"
)

var (
	shop    = catalog.ServiceName{Namespace: "n", Name: "shop"}
	canary  = catalog.ServiceName{Namespace: "n", Name: "canary"}
	regions = []string{"west", "east", "south"}
)

const tick = 100 * time.Millisecond

// world simulates clients in three regions, on the clock of a synctest bubble. Those in west follow
// the decisions of a real runner, through the real state machine, catalog and package locality.
// The others always call their own region.
type world struct {
	t       testing.TB
	random  *rand.Rand
	catalog *catalog.Catalog
	stores  map[string]*loadreport.Store
	clients []*simClient
	ticks   int
	// zones are those of the endpoints in west.
	zones []string
	// errorRate is the probability that a request fails.
	errorRate func(loadreport.Key) float64
	stopLead  func()

	mu       sync.Mutex
	state    *state.State
	commands int
	// refuses, if set, says which commands fail.
	refuses func(state.Command) bool
}

type simClient struct {
	caller, region string
	zone           string
	kind           loadreport.ClientKind
	perSecond      float64
	canaryShare    float64
	phase          int
	unreported     map[loadreport.Key]loadreport.Counts
}

// simulate runs a test in a world whose service has the given errorFailover section.
func simulate(t *testing.T, seed uint64, section string, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, random: rand.New(rand.NewPCG(seed, 1)), catalog: catalog.New("west", "west"), state: state.NewState(),
			stores: map[string]*loadreport.Store{}, errorRate: func(loadreport.Key) float64 { return 0 },
		}
		for _, region := range regions {
			w.stores[region] = loadreport.NewStore()
			time.Sleep(time.Duration(w.random.IntN(1000)) * time.Millisecond) // the stores' seconds differ
		}
		must.OK(w.t, w.Write(t.Context(), &state.Found{TrustDomain: "x", Region: "west", Epoch: 1, Founder: "f", Replica: catalog.Replica{
			Name: "a", Region: "west", Cluster: "west-1", DiskID: "d", PeerAddress: "127.0.0.1:1", Recipient: "age1", PublicKey: []byte("k"), MinProtocol: 1, MaxProtocol: state.Protocol,
		}}))
		for _, region := range regions[1:] {
			records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region + "-1"}}, exported(region)}
			must.OK(w.t, w.catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
		}
		w.put(catalog.KindPolicy, catalog.DefaultPolicy, `{"regionOrder":["west","east","south"]}`)
		w.setPolicy(`"errorFailover":` + section)
		w.changeLeader()
		defer func() { w.stopLead() }()
		test(w)
	})
}

func exported(region string, zones ...string) catalog.Record {
	if len(zones) == 0 {
		zones = []string{""}
	}
	var endpoints []catalog.Endpoint
	for i, zone := range zones {
		endpoints = append(endpoints, catalog.Endpoint{ID: "e" + zone, Zone: zone, Address: netip.AddrFrom4([4]byte{10, 0, byte(i), region[0]}), Weight: 1, Health: catalog.Healthy})
	}
	return catalog.Record{Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: region + "-1", Service: shop}, Source: "file", Ports: []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}},
		Endpoints: endpoints,
	}}
}

func (w *world) put(kind catalog.ObjectKind, name, spec string) {
	must.OK(w.t, w.Write(w.t.Context(), &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte(spec)}))
}

func (w *world) setPolicy(sections string) {
	w.put(catalog.ObjectKind(traffic.TrafficPolicy.StoredAs()), shop.String(), `{"targetRefs":[{"group":"multicluster.x-k8s.io","kind":"ServiceImport","name":"shop"}],`+sections+`}`)
}

func (w *world) Read(read func(*state.State)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	read(w.state)
}

func (w *world) Write(_ context.Context, cmd state.Command) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.refuses != nil && w.refuses(cmd) {
		return context.DeadlineExceeded
	}
	w.commands++
	envelope, err := state.NewEnvelope(state.Meta{ID: fmt.Sprint(w.commands), Time: time.Now()}, cmd)
	if err != nil {
		return err
	}
	result, delta, err := w.state.Apply(envelope)
	if result.Code != "" {
		w.t.Errorf("%T was rejected: %s", cmd, result.Message)
	}
	if err != nil || delta == nil {
		return err
	}
	own := w.state.Own()
	own.Records = append(own.Records, exported("west", w.zones...))
	return w.catalog.Reset(own, time.Now())
}

// changeLeader replaces the runner with one that remembers nothing.
func (w *world) changeLeader() {
	if w.stopLead != nil {
		w.stopLead()
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	runner := &Runner{Region: "west", Catalog: w.catalog, Store: w.stores["west"], Raft: w, Log: slog.New(slog.DiscardHandler)}
	running.Go(func() { runner.Lead(ctx) })
	w.stopLead = func() { cancel(); running.Wait() }
}

func (w *world) addClient(c simClient) {
	c.kind, c.phase, c.unreported = cmp.Or(c.kind, loadreport.GRPC), w.random.IntN(10), map[loadreport.Key]loadreport.Counts{}
	w.clients = append(w.clients, &c)
}

// loadEverywhere adds one client in each region, and lets their reports settle.
func (w *world) loadEverywhere(perSecond float64) {
	for _, region := range regions {
		w.addClient(simClient{caller: "web", region: region, perSecond: perSecond})
	}
	w.run(15 * time.Second)
}

// failIn makes all requests to some regions fail, and no others.
func (w *world) failIn(failing ...string) {
	w.errorRate = func(k loadreport.Key) float64 {
		if strings.Contains(strings.Join(failing, " "), k.Locality.Region) {
			return 1
		}
		return 0
	}
}

// shares returns where the clients in west are sent.
func (w *world) shares(reporting bool) map[string]float64 {
	out := map[string]float64{}
	for _, s := range w.sharesFrom("", reporting) {
		out[s.to.Region] += s.part
	}
	return out
}

type share struct {
	to   catalog.Locality
	part float64
}

// sharesFrom returns where the clients in one zone of west are sent.
func (w *world) sharesFrom(zone string, reporting bool) (out []share) {
	in := locality.Input{Service: w.catalog.Service(shop), Conditions: w.catalog.Conditions(), Client: catalog.Locality{Region: "west", Zone: zone}, Reporting: reporting}
	for _, p := range locality.Resolve(in).Priorities {
		for _, l := range p.Localities {
			out = append(out, share{catalog.Locality{Region: l.Region, Zone: l.Zone}, float64(l.Weight) / locality.Unit})
		}
	}
	return out
}

func (w *world) step() {
	time.Sleep(tick)
	synctest.Wait()
	w.ticks++
	w.catalog.Advance(time.Now())
	for _, c := range w.clients {
		var shares []share
		if c.region == "west" {
			shares = w.sharesFrom(c.zone, true)
		}
		for range int(c.perSecond*tick.Seconds() + w.random.Float64()) {
			w.request(c, shares)
		}
		if w.ticks%10 != c.phase {
			continue
		}
		for k, counts := range c.unreported {
			w.stores[c.region].Add(time.Now(), loadreport.Row{Key: k, Counts: counts})
		}
		clear(c.unreported)
	}
	for _, region := range regions[1:] {
		if w.ticks%5 == 0 {
			w.stores["west"].SetSummary(w.stores[region].Summarize(region))
		}
	}
}

func (w *world) request(c *simClient, shares []share) {
	to, draw := catalog.Locality{Region: c.region}, w.random.Float64()
	for _, s := range shares {
		if s.part > 0 && draw >= 0 {
			to, draw = s.to, draw-s.part
		}
	}
	k := loadreport.Key{Caller: c.caller, Kind: c.kind, ClientRegion: c.region, Service: shop, Version: shop, Locality: to, Cluster: to.Region + "-1"}
	if w.random.Float64() < c.canaryShare {
		k.Version = canary
	}
	counts := c.unreported[k]
	counts.Requests++
	if w.random.Float64() < w.errorRate(k) {
		counts.Errors++
	}
	c.unreported[k] = counts
}

func (w *world) run(d time.Duration) {
	for range d / tick {
		w.step()
	}
}

// until runs until the breaker of a region is in a state, and returns how long that took.
func (w *world) until(within time.Duration, region string, want catalog.BreakerState) time.Duration {
	w.t.Helper()
	start := time.Now()
	for w.breaker(region).State != want {
		if time.Since(start) > within {
			w.t.Fatalf("expected the breaker of %s to be %s within %s, found %+v after\n%s", region, want, within, w.breaker(region), strings.Join(w.audit(), "\n"))
		}
		w.step()
	}
	return time.Since(start)
}

func (w *world) breaker(region string) catalog.Breaker {
	if d := w.catalog.Service(shop).Breakers["west"]; d != nil {
		for _, b := range d.Breakers {
			if b.Region == region {
				return b
			}
		}
	}
	return catalog.Breaker{State: Closed}
}

// audit returns the runner's explanations in the audit log.
func (w *world) audit() (details []string) {
	w.Read(func(s *state.State) {
		for _, entry := range s.Audit(0) {
			if entry.Target == "service/"+shop.String() {
				details = append(details, entry.Detail)
			}
		}
	})
	return details
}

func (w *world) expectNoChange(d time.Duration) {
	w.t.Helper()
	before := w.commands
	if w.run(d); w.commands != before {
		w.t.Fatalf("expected no write, found\n%s", strings.Join(w.audit(), "\n"))
	}
}

func (w *world) expectShare(reporting bool, region string, want float64) {
	w.t.Helper()
	if found := w.shares(reporting); found[region] < want-0.001 || found[region] > want+0.001 {
		w.t.Fatalf("expected the share %v for %s (reporting: %v), found %v", want, region, reporting, found)
	}
}

func (w *world) expectAudit(text string) {
	w.t.Helper()
	if all := strings.Join(w.audit(), "\n"); !strings.Contains(all, text) {
		w.t.Fatalf("expected %q in the audit log, found\n%s", text, all)
	}
}
