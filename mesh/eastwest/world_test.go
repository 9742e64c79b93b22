package eastwest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// behavior is how a simulated gateway answers a request.
type behavior func(context.Context) error

func answers(context.Context) error      { return nil }
func refuses(context.Context) error      { return syscall.ECONNREFUSED }
func drains(context.Context) error       { return tunnel.ErrDraining }
func hangs(ctx context.Context) error    { <-ctx.Done(); return ctx.Err() }
func noLocalFiles(context.Context) error { return syscall.EMFILE }

// world is one replica of the region west on a virtual clock, with its real state machine and
// catalog. The region east is in another network, and has a gateway.
type world struct {
	t       *testing.T
	ctx     context.Context
	catalog *catalog.Catalog
	monitor *Monitor
	changed chan struct{}
	running sync.WaitGroup

	mu          sync.Mutex
	state       *state.State
	writes      int
	log         strings.Builder
	ready, path map[string]behavior // by address; a gateway answers unless it is listed
	streams     []catalog.Gateway
	balancer    []string // nil stands for unknown

	// pausedAt stops the clock of running time.
	pausedAt atomic.Pointer[time.Time]
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		var clock wait.Clock
		ctx, cancel := context.WithCancel(clock.In(t.Context()))
		w := &world{t: t, ctx: ctx, catalog: catalog.New("west", "west"), state: state.NewState(), changed: make(chan struct{}, 1), ready: map[string]behavior{}, path: map[string]behavior{}}
		defer w.running.Wait()
		defer cancel()
		w.monitor = NewMonitor(w.catalog, func(address, _ string) Client { return fakeClient{w, strings.TrimSuffix(address, ":7446")} }, w.logger())
		clock.Source = func() time.Time { return *cmp.Or(w.pausedAt.Load(), new(time.Now())) }
		must.OK(w.t, w.Write(ctx, &state.Found{TrustDomain: "x", Region: "west", Epoch: 1, Founder: "f", Authority: true, Replica: catalog.Replica{
			Name: "a", Region: "west", Cluster: "west-1", DiskID: "d", PeerAddress: "127.0.0.1:1", Recipient: "age1", PublicKey: []byte("k"), MinProtocol: 1, MaxProtocol: state.Protocol,
		}}))
		w.addRemoteRegion("east")
		w.running.Go(func() { _ = w.monitor.Run(ctx) })
		w.running.Go(func() { _ = w.registrar().Run(ctx) })
		test(w)
	})
}

func (w *world) registrar() *Registrar {
	return &Registrar{
		Region: "west", Monitor: w.monitor, Raft: w, Changed: w.changed, Log: w.logger(),
		Streams:  func() (all []catalog.Gateway) { w.locked(func() { all = slices.Clone(w.streams) }); return all },
		Balancer: func(string) (at []string, known bool) { w.locked(func() { at = w.balancer }); return at, at != nil },
	}
}

func (w *world) addRemoteRegion(name string) {
	must.OK(w.t, w.catalog.Reset(catalog.Snapshot{Region: name, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{
		{Replica: &catalog.Replica{Name: "a", Region: name, Network: name}},
		{Object: &catalog.Object{ObjectKey: catalog.GatewayKey(name, "g"), Version: catalog.ObjectVersion{Generation: 1, Region: name}, Spec: []byte(`{"address":"10.0.0.1","advertise":["192.0.2.1:7445"]}`)}},
	}}, time.Now()))
	w.monitor.Notify()
}

// lead starts a leader that remembers nothing.
func (w *world) lead() (stop func()) {
	ctx, cancel := context.WithCancel(w.ctx)
	w.running.Go(func() { (&Leader{Monitor: w.monitor, Raft: w, Log: w.logger()}).Run(ctx) })
	return cancel
}

// named returns a gateway at 10.0.0.HOST.
func named(name string, host byte) catalog.Gateway {
	address := netip.AddrFrom4([4]byte{10, 0, 0, host})
	return catalog.Gateway{Name: name, Cluster: "west-1", Identity: "gateway", Address: address, Advertise: []string{address.String() + ":7445"}}
}

// connect replaces the gateways that have a stream to this replica.
func (w *world) connect(gateways ...catalog.Gateway) {
	w.locked(func() { w.streams = gateways })
	w.changed <- struct{}{}
	synctest.Wait()
}

func (w *world) behave(g catalog.Gateway, ready, path behavior) {
	w.locked(func() { w.ready[g.Address.String()], w.path[g.Address.String()] = ready, path })
}

func (w *world) stored(name string) *catalog.Gateway {
	_, g := catalog.ReadGateway(read(w, catalog.GatewayKey("west", name)))
	return g
}

func (w *world) generation() catalog.TunnelGeneration {
	return catalog.ReadTunnelGeneration(read(w, catalog.ObjectKey{Kind: catalog.KindTunnelGeneration, Name: "west"}))
}

func (w *world) pathState() catalog.PathState {
	return w.catalog.Conditions().Topology.Paths["east"].State
}

func (w *world) written() (n int) {
	w.locked(func() { n = w.writes })
	return n
}

func (w *world) logged(text string) (n int) {
	w.locked(func() { n = strings.Count(w.log.String(), text) })
	return n
}

func (w *world) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expectAfter checks that a condition begins to hold within a span of virtual time.
func (w *world) expectAfter(least, most time.Duration, what string, holds func() bool) {
	w.t.Helper()
	start := time.Now()
	for !holds() && time.Since(start) <= most {
		w.pass(50 * time.Millisecond)
	}
	if took := time.Since(start); took < least || took > most {
		w.t.Fatalf("%s: %t after %v, want it between %v and %v", what, holds(), took, least, most)
	}
}

func (w *world) expectAlways(d time.Duration, what string, holds func() bool) {
	w.t.Helper()
	for start := time.Now(); time.Since(start) < d; w.pass(100 * time.Millisecond) {
		if !holds() {
			w.t.Fatalf("%s: false after %v", what, time.Since(start))
		}
	}
}

func (w *world) pathIs(want catalog.PathState) func() bool {
	return func() bool { return w.pathState() == want }
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

type logWriter struct{ *world }

func (w logWriter) Write(p []byte) (int, error) {
	w.locked(func() { w.log.Write(p) })
	return len(p), nil
}

func (w *world) logger() *slog.Logger { return slog.New(slog.NewTextHandler(logWriter{w}, nil)) }

func (w *world) About() (about state.About) {
	w.locked(func() { about = w.state.About() })
	return about
}

func (w *world) Read(read func(*state.State)) { w.locked(func() { read(w.state) }) }

func (w *world) Write(_ context.Context, cmd state.Command) error {
	defer w.monitor.Notify()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes++
	envelope, err := state.NewEnvelope(state.Meta{ID: fmt.Sprint(w.writes), Time: time.Now()}, cmd)
	if err != nil {
		return err
	}
	result, _, err := w.state.Apply(envelope)
	return errors.Join(err, result.Err(), w.catalog.Reset(w.state.Own(), time.Now()))
}

type fakeClient struct {
	w       *world
	address string
}

func (c fakeClient) act(ctx context.Context, behaviors map[string]behavior) error {
	var b behavior
	if c.w.locked(func() { b = behaviors[c.address] }); b == nil {
		return nil
	}
	return b(ctx)
}

func (c fakeClient) Ready(ctx context.Context) error          { return c.act(ctx, c.w.ready) }
func (c fakeClient) Path(ctx context.Context, _ string) error { return c.act(ctx, c.w.path) }
func (c fakeClient) Close()                                   {}

func (c fakeClient) Dial(context.Context, string, catalog.LaneTarget) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}
