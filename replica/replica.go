package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/federator/federator/dns"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/admission"
	"github.com/federator/federator/replica/diagnose"
	"github.com/federator/federator/replica/operator"
	"github.com/federator/federator/replica/settings"
)

// Replica is one running agent. It holds the components and connects them.
//
// It is built in stages. Each stage is a struct that embeds the one before it, and whose constructor receives only that one:
//
//	launch ─> trust ─> storage ─> network ─> featureParts ─> sources ─> Replica
//
// So a component can be given only what exists already, and a method of a stage can use no later component. [lateGossip] is the
// one reference that points forward.
type Replica struct {
	*sources

	outside   *outside.Service
	settings  *settings.Service
	drills    *drillrun.Runner
	dns       *dns.Server // nil unless the replica serves DNS
	publicDNS *dns.Server // nil unless the replica serves the public zone
	socket    localSocket
	http      net.Listener

	admission *admission.Admission
	features  []feature.Feature
	panics    diagnose.Panics
	operator  *operator.Server
	servers   *rpc.Servers
}

// launch is what one run of a replica starts from, and what outlives that run.
type launch struct {
	cfg     Config
	pod     *Pod // nil outside a pod
	process Process
	dir     datadir.Dir
	started time.Time

	addrs   addresses.Tracker
	moved   Advertise  // new addresses from Process.Moved, for the next run
	running wait.Clock // measures running time, and aligns the wake-ups of the loops and streams
	closers []func() error

	wallClock   func() time.Time       // the machine's clock
	newJWTKey   func() ([]byte, error) // tests reuse keys, because an RSA key is slow to create
	beforeWrite func()                 // for tests: delays Raft's writes to the disk
	pollsFiles  bool                   // for tests: a goroutine that waits for file notifications would stop a virtual clock
	// beforeServing is nil, except in tests that cannot open the ports of DNS and xDS.
	beforeServing func()
}

func newLaunch(cfg Config) *launch {
	return &launch{cfg: cfg, dir: datadir.Dir(cfg.DataDir), started: time.Now(), wallClock: time.Now, newJWTKey: jwtsvid.NewKey}
}

// Pod describes the StatefulSet pod that a replica runs in.
type Pod struct {
	Namespace, StatefulSet string
	// Rights holds what is already known about this process's Kubernetes permissions, or is nil. The caller
	// that created it must run it.
	Rights *kube.Rights
	// Restarting, if set, becomes true when the process is about to exit by itself. The replica then still serves, but is not ready.
	Restarting *atomic.Bool
}

// Run runs the replica of cfg.DataDir until ctx ends, and then shuts it down gracefully. It returns an
// error if the replica could not start or had to stop. pod is nil if the process does not run in a pod.
func Run(ctx context.Context, cfg Config, log *slog.Logger, pod *Pod, process Process) error {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	var machine interfaces.Cache
	defer machine.Close()
	return keepRunning(ctx, cfg, log, pod, process, machine.Look)
}

// keepRunning runs the replica, and restarts it when the machine's address changes, because the listeners and
// the advertised addresses depend on that address.
func keepRunning(ctx context.Context, cfg Config, log *slog.Logger, pod *Pod, process Process,
	look func() (interfaces.Machine, error)) error {
	previous := &addresses.Tracker{}
	for {
		l := newLaunch(cfg)
		l.pod = pod
		l.process = process
		l.addrs.Look = look
		l.addrs.Resume(previous)
		r, err := l.open(ctx, log)
		if err == nil {
			err = r.run(ctx)
		}
		closeErr := l.close()
		cfg = l.cfg // includes reloaded fields
		previous = &l.addrs
		cfg.Advertise.Peer = cmp.Or(l.moved.Peer, cfg.Advertise.Peer)
		cfg.Advertise.Gossip = cmp.Or(l.moved.Gossip, cfg.Advertise.Gossip)
		cfg.Advertise.DNS = cmp.Or(l.moved.DNS, cfg.Advertise.DNS)
		cfg.Advertise.Zone = cmp.Or(l.moved.Zone, cfg.Advertise.Zone)
		if !errors.Is(err, addresses.ErrMoved) || ctx.Err() != nil {
			return errors.Join(err, closeErr)
		}
		log.Info("restarting, because the address of this replica has changed", "error", closeErr)
	}
}

// open builds the stages of a replica. The caller must call [launch.close], also if open fails.
func (l *launch) open(ctx context.Context, log *slog.Logger) (*Replica, error) {
	trust, err := openTrust(ctx, l, log)
	if err != nil {
		return nil, err
	}
	storage, err := openStorage(ctx, trust)
	if err != nil {
		return nil, err
	}
	network, err := openNetwork(ctx, storage)
	if err != nil {
		return nil, err
	}
	parts, err := openFeatureParts(network)
	if err != nil {
		return nil, err
	}
	sources, err := openSources(parts)
	if err != nil {
		return nil, err
	}
	return openServing(ctx, sources)
}

// inOrder runs the steps until one fails.
func inOrder(steps ...func() error) error {
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// onClose adds a step to [launch.close].
func (l *launch) onClose(step func() error) { l.closers = append(l.closers, step) }

// closeQuietly makes [launch.close] close c, and ignore the error. A listener whose server has run is closed already.
func (l *launch) closeQuietly(c io.Closer) {
	l.onClose(func() error {
		_ = c.Close()
		return nil
	})
}

// close stops what open has started, in reverse order. So the lock of the data directory is released last.
func (l *launch) close() (err error) {
	for _, step := range slices.Backward(l.closers) {
		err = errors.Join(err, step())
	}
	return err
}
