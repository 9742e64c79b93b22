package world

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

// World is the machines and the federation of one test.
type World struct {
	testing.TB
	*fleet.Fleet
	// Net is the network between the machines. It is nil on loopback.
	Net *network.Network
	// Patience bounds the waits of this package. It is no assertion, and is long enough for a busy machine.
	// Those of package load end after 90 s.
	Patience time.Duration

	*shared
}

// shared is the part of a world that its subtests share.
type shared struct {
	names atomic.Int64

	mu       sync.Mutex // guards what follows
	machines map[string]*hardware
	outside  *Outside
}

// Start returns a world in which the regions have formed a federation. Its outside is in the first region.
func Start(tb testing.TB, regions ...Region) *World {
	tb.Helper()
	var names []string
	for _, r := range regions {
		names = append(names, r.Name)
	}
	w := New(tb, names...)
	w.Outside(names[0])
	w.Federate(regions...)
	return w
}

// New returns a world whose regions have no machines yet. It requires root on Linux.
func New(tb testing.TB, regions ...string) *World {
	tb.Helper()
	w := newWorld(tb, network.Need(tb, 1, regions...))
	w.Must(os.Chmod(w.Dir, 0o755)) // some programs run as other users
	tb.Cleanup(w.endMachines)
	return w
}

// OnLoopback returns an empty world whose machines are loopback addresses of this machine. Its regions may have any names.
func OnLoopback(tb testing.TB) *World {
	tb.Helper()
	return newWorld(tb, nil)
}

func newWorld(tb testing.TB, n *network.Network) *World {
	tb.Helper()
	w := &World{
		TB:       tb,
		Fleet:    fleet.New(tb, ""),
		Net:      n,
		Patience: 2 * time.Minute,
		shared:   &shared{machines: map[string]*hardware{}},
	}
	w.Machines = func(region, name string) (fleet.Machine, error) { return w.machine(region, name) }
	return w
}

// Must ends the test if there is an error.
func (w *World) Must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// Await ends the test unless try succeeds within the world's patience. what completes "waiting for".
func (w *World) Await(what string, try func() error) {
	w.Helper()
	await.Until(w, w.Patience, what, try)
}

// AwaitAnswer repeats a call until it has this answer.
func (w *World) AwaitAnswer(call load.Call, want string) {
	w.Helper()
	w.Await(fmt.Sprintf("the answer %q", want), func() error { return Expect(call, want) })
}

// Expect makes a call once, and returns an error unless it has this answer.
func Expect(call load.Call, want string) error {
	found, err := call(context.Background())
	if err == nil && found != want {
		err = fmt.Errorf("expected %q, found %q", want, found)
	}
	return err
}

// Path returns a new path in the world's directory, which ends with the name.
func (w *World) Path(name string) string { return filepath.Join(w.Dir, w.unique(name)) }

// File writes a new file that only its owner can read, and returns its path.
func (w *World) File(name, text string) string {
	w.Helper()
	path := w.Path(name)
	w.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (w *World) unique(name string) string { return fmt.Sprintf("%d-%s", w.names.Add(1), name) }

// Step runs a subtest, and reports whether it has passed. Meanwhile the whole world reports to that subtest, and what is
// started ends with it.
func (w *World) Step(name string, play func()) bool {
	parent := w.TB.(*testing.T)
	return parent.Run(name, func(t *testing.T) {
		w.TB, w.Fleet.TB = t, t
		defer func() { w.TB, w.Fleet.TB = parent, parent }()
		play()
	})
}

// Parallel runs a subtest beside others, with a view of the world that reports to it. The fleet and its replicas still
// report to the parent, so the subtest must not start or stop a replica.
func (w *World) Parallel(name string, play func(*World)) {
	w.TB.(*testing.T).Run(name, func(t *testing.T) {
		t.Parallel()
		view := *w
		view.TB = t
		play(&view)
	})
}
