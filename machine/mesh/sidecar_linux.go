package mesh

import (
	"cmp"
	"context"
	"crypto"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/api/meshpb"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/version"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/mesh/resolver"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/xds/relay"
)

const (
	// fetchTimeout limits one request for a certificate.
	fetchTimeout = 30 * time.Second
)

// Sidecar is the running sidecar of one program.
type Sidecar struct {
	options Options
	parent  *ownCgroup
	slot    *slot
	envoy   *envoy

	programCgroup, envoyCgroup cgroup
	// moved is the endpoint's address once [Sidecar.MoveTo] was called.
	moved atomic.Pointer[netip.Addr]

	// ctx ends at Stop, and with it all of loops.
	ctx   context.Context
	stop  context.CancelFunc
	loops sync.WaitGroup
}

// Start returns when the program may start. It waits for a replica until ctx ends, which has no effect afterwards.
func Start(ctx context.Context, o Options) (*Sidecar, error) {
	if id := o.Machine.ID; o.Service.Name != "" && o.Service.Namespace != id.Namespace {
		return nil, fmt.Errorf("with --mesh, the machine's identity must be in the namespace of its service, but %s/%s is not in %s; "+
			"create a token for %[3]s/ACCOUNT", id.Namespace, id.Name, o.Service.Namespace)
	}
	parent, err := openOwnCgroup()
	if err != nil {
		return nil, err
	}
	s := &Sidecar{options: o, parent: parent}
	s.ctx, s.stop = context.WithCancel(context.Background())
	if err := s.start(ctx); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func (s *Sidecar) start(ctx context.Context) error {
	o := &s.options
	if err := s.claim(); err != nil {
		return err
	}
	at := layout(s.slot.dir())
	if err := at.create(); err != nil {
		return fmt.Errorf("create the sidecar's directory: %w", err)
	}
	if err := o.ClientCertificates.Write(string(at)); err != nil {
		return err
	}
	s.loops.Go(func() { o.ClientCertificates.Keep(s.ctx, string(at), o.Log) })
	if err := s.keepCertificate(ctx, at); err != nil {
		return err
	}
	node := s.node(at)
	to := &replicas{known: o.Machine.Replicas, svid: at.svid()}
	names, err := s.answerQueries(ctx, to, node)
	if err != nil {
		return err
	}
	if err := s.keepRules(node, names); err != nil {
		return err
	}
	return s.runEnvoy(ctx, at, to, node)
}

// claim takes a slot, after it has freed the program's ports of what an earlier crash has left.
func (s *Sidecar) claim() (err error) {
	o := &s.options
	if err := cleanUpCrashes(s.parent, o.Log); err != nil {
		return err
	}
	addresses := []netip.Addr{o.Address}
	if o.Loopback {
		addresses = append(addresses, loopbackAddresses()...)
	}
	for _, port := range o.portNumbers() {
		if i := slices.IndexFunc(addresses, func(a netip.Addr) bool { return inUse(a, port) }); i >= 0 {
			return fmt.Errorf("another program already listens on %s; stop it, or pass the port of this program with --port",
				netip.AddrPortFrom(addresses[i], port))
		}
	}
	if o.Metrics.IsValid() && inUse(o.Metrics.Addr(), o.Metrics.Port()) { // Envoy would share the port with another sidecar
		return fmt.Errorf("another program already listens on %s; pass another address for Envoy's metrics", o.Metrics)
	}
	if s.slot, err = claimSlot(s.parent, append(o.portNumbers(), o.Metrics.Port()), o.Log); err != nil {
		return err
	}
	if s.programCgroup, err = s.parent.create(s.slot.programCgroup()); err != nil {
		return err
	}
	s.envoyCgroup, err = s.parent.create(s.slot.envoyCgroup())
	return err
}

func (o *Options) tcpPorts() []catalog.Port {
	return slices.DeleteFunc(slices.Clone(o.Ports), func(p catalog.Port) bool { return p.Protocol != catalog.TCP })
}

func (o *Options) portNumbers() []uint16 {
	return lists.Map(o.tcpPorts(), func(p catalog.Port) uint16 { return p.Number })
}

// keepCertificate returns when there is a certificate.
func (s *Sidecar) keepCertificate(ctx context.Context, at layout) error {
	machine := s.options.Machine
	machine.UseForSidecar()
	keeper := &svid.Keeper{
		Dir:    at.svid(),
		ID:     machine.ID,
		Format: svid.Format{Owner: &svid.Owner{UID: sidecar.User}},
		Now:    time.Now,
		Jitter: rand.Float64,
		Log:    slog.New(warningsOnly{s.options.Log.Handler()}),
		Fetch: func(ctx context.Context, key crypto.Signer) (svid.Fetched, error) {
			ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
			defer cancel()
			got, err := machine.Fetch(ctx, key)
			if err != nil {
				machine.Rotate()
				return svid.Fetched{}, err
			}
			return svid.Fetched{Chain: got.Chain, Leaf: got.Leaf, Roots: got.Roots, Upstream: got.Upstream, From: got.Address}, nil
		},
		Retryable: wait.AnyError,
	}
	mayPass := func(err error) bool {
		return !errors.Is(err, enroll.ErrMachineToken) && !errors.Is(err, enroll.ErrInvalid)
	}
	err := wait.Retry(ctx, s.options.Log, "get the sidecar's certificate", mayPass, func() error {
		_, err := keeper.Once(ctx)
		return err
	})
	if err != nil {
		return fmt.Errorf("get the sidecar's certificate: %w", err)
	}
	s.loops.Go(func() { _ = keeper.Run(s.ctx) }) // it retries every error
	return nil
}

// warningsOnly keeps routine messages out of the output of a short program.
type warningsOnly struct{ slog.Handler }

func (h warningsOnly) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}

// node describes the sidecar to the replicas. Its first address is that of the endpoint, and it has one of each family.
func (s *Sidecar) node(at layout) sidecar.Node {
	o := &s.options
	machine := &sidecar.Machine{
		Service: o.Service.Name, Cluster: o.Cluster, Ports: o.tcpPorts(),
		Strict:       o.Loopback && !o.AllowPlaintext,
		OutboundPort: s.slot.outboundPort(),
		Key:          rand.Uint64(), // Go's generator is unpredictable
	}
	if len(machine.Ports) > 0 {
		machine.InboundPort = s.slot.inboundPort()
	}
	host, _ := os.Hostname() // it is only displayed
	host = cmp.Or(host, "machine")
	node := sidecar.Node{Pod: host, Secrets: string(at), Release: version.Build(), SystemRoots: files.SystemRoots(sidecar.NoSystemRoots), Machine: machine}
	node.ClientCertificates = o.ClientCertificates.Names()
	if o.Address.IsValid() {
		node.Addresses = []netip.Addr{o.Address}
	}
	for _, a := range loopbackAddresses() {
		if !o.Address.IsValid() || a.Is4() != o.Address.Is4() {
			node.Addresses = append(node.Addresses, a)
		}
	}
	return node
}

// loopbackAddresses has ::1 only if the machine has IPv6.
func loopbackAddresses() []netip.Addr {
	addresses := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	if l, err := net.Listen("tcp6", "[::1]:0"); err == nil {
		_ = l.Close()
		addresses = append(addresses, netip.IPv6Loopback())
	}
	return addresses
}

// answerQueries starts the resolver, once a replica has named the zone.
func (s *Sidecar) answerQueries(ctx context.Context, to *replicas, node sidecar.Node) (*resolver.Resolver, error) {
	conn, err := rpc.Client(to.dialTLS)
	if err != nil {
		return nil, err
	}
	s.loops.Go(func() {
		<-s.ctx.Done()
		_ = conn.Close()
	})
	var names *resolver.Resolver
	err = wait.Retry(ctx, s.options.Log, "reach a replica's xDS port", wait.AnyError, func() (err error) {
		names, err = resolver.New(ctx, meshpb.NewNamesClient(conn), node.Machine.Key, s.options.Log)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reach a replica's xDS port: %w", err)
	}
	s.loops.Go(func() { names.ReportUnknown(s.ctx) })
	for _, address := range loopbackAddresses() {
		server, err := resolver.Listen(netip.AddrPortFrom(address, s.slot.dnsPort()))
		if err != nil {
			return nil, fmt.Errorf("listen for the program's DNS queries: %w", err)
		}
		s.loops.Go(func() { server.Serve(s.ctx, names) })
	}
	return names, nil
}

// runEnvoy returns when Envoy has its configuration.
func (s *Sidecar) runEnvoy(ctx context.Context, at layout, to *replicas, node sidecar.Node) error {
	o := &s.options
	path, err := findEnvoy(o.Envoy)
	if err != nil {
		return err
	}
	if err := node.Validate(); err != nil {
		return err
	}
	known := o.Machine.Replicas()
	config := &bootstrap.Config{
		TrustDomain: known.TrustDomain, Node: node.Pod, Locality: catalog.Locality{Region: known.Region, Zone: o.Zone}, SVID: at.svid(),
		CPU: o.CPU,
	}
	document := config.MachineSidecar(node, at.adminSocket(), at.relaySocket(), o.Metrics)
	if err := at.writeBootstrap(config, document); err != nil {
		return fmt.Errorf("write Envoy's bootstrap: %w", err)
	}
	listener, err := listenForEnvoy(at.relaySocket())
	if err != nil {
		return fmt.Errorf("listen for Envoy: %w", err)
	}
	s.loops.Go(func() { (&relay.Relay{Dial: to.dial, Log: o.Log}).Serve(s.ctx, listener) })

	s.envoy = newEnvoy(path, o.Concurrency, at, s.envoyCgroup, o.Log)
	s.envoy.outOfMemory = func() {
		bootstrap.NoteOutOfMemory(document, time.Now())
		if err := at.writeBootstrap(config, document); err != nil {
			o.Log.Warn("could not tell the replicas that Envoy was killed", "error", err)
		}
	}
	process, err := s.envoy.run()
	if err != nil {
		return err
	}
	slow := time.AfterFunc(10*time.Second, func() { o.Log.Warn("the program cannot start until Envoy has its configuration from a replica") })
	defer slow.Stop()
	for s.envoy.ready(ctx) != nil {
		if !process.Running() {
			return fmt.Errorf("%s ended while starting (%s); see its messages above, and check that it is Envoy 1.40",
				path, process.Cmd.ProcessState)
		}
		if !wait.For(ctx, pollEvery) {
			return fmt.Errorf("wait for Envoy's configuration: %w", context.Cause(ctx))
		}
	}
	return s.envoy.listens(ctx, node.Machine.OutboundPort, node.Machine.InboundPort)
}

// StartProgram starts cmd with its connections captured. It calls cmd.Start on a thread that lives until Stop, so a
// parent-death signal works.
func (s *Sidecar) StartProgram(cmd *exec.Cmd) error {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	if c := cmd.SysProcAttr.Credential; c != nil && c.Uid == sidecar.User {
		return fmt.Errorf("user %d runs the sidecar, and can read its key; run the program as another user", sidecar.User)
	}
	s.programCgroup.enter(cmd.SysProcAttr)
	started := make(chan error)
	s.loops.Go(func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		err := hideDaemons(daemonMounts())
		if err == nil {
			err = cmd.Start()
		}
		started <- err
		<-s.ctx.Done()
	})
	return <-started
}

// Processes returns the running processes of the program.
func (s *Sidecar) Processes() []int { return s.parent.processes(s.slot.programCgroup()) }

// Ready returns nil while Envoy runs and has its configuration.
func (s *Sidecar) Ready(ctx context.Context) error { return s.envoy.ready(ctx) }

// Stop kills what is left of the program, and removes the sidecar with its rules and its files.
func (s *Sidecar) Stop() (err error) {
	if s.envoy != nil {
		_ = s.parent.remove(s.slot.programCgroup()) // clearing the slot reports a failure
		s.envoy.stop()
	}
	s.stop()
	s.loops.Wait()
	if s.slot != nil {
		err = s.slot.clear(s.parent)
		_ = s.slot.lock.Close()
	}
	for _, dir := range []*os.File{s.programCgroup.dir, s.envoyCgroup.dir, s.parent.dir} {
		_ = dir.Close() // it may be nil
	}
	return err
}
