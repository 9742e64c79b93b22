package replica

import (
	"context"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/ca/rotator"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
)

// run runs all components until ctx ends or an essential component fails.
//
// All loops start together, and each waits for what it needs. None may wait indefinitely for another region, because a replica
// must start while the others are down. At shutdown a leader tries to hand over without waiting for the loops, so that the
// region need not wait for an election timeout. Raft and the cache stay open until every loop has returned, because a loop
// may still be writing. [launch.close] stops them, and releases the directory's lock last.
func (r *Replica) run(ctx context.Context) error {
	r.log.Info("replica starts", "cluster", r.info.Replica.Cluster, "peer", r.port.Addr(), "build", r.info.Replica.Build)
	g, ctx := errgroup.WithContext(r.running.In(ctx)) // all loops share the running time, and their wake-ups
	// Create the tasks first: rotator.Follow reads from this replica's record which release ran last, and a loop updates that.
	for _, task := range r.tasks() {
		g.Go(func() error {
			task.Repeat(ctx, r.log)
			return nil
		})
	}
	r.metrics.MustRegister(r.ready.Collectors(r.info.Replica)...)
	for _, loop := range r.loops() {
		g.Go(func() error { return loop(ctx) })
	}
	<-ctx.Done()
	r.region.StepDown()
	err := g.Wait()
	r.log.Info("replica stops", "error", err)
	return err
}

// tasks returns the periodic tasks that every replica runs, whether or not it is the leader.
func (r *Replica) tasks() []feature.Task {
	revoker := &provenance.Revoker{
		Tracker:     r.provenance,
		Alive:       r.gossip.Alive,
		Synced:      r.importer.Synced,
		RevokeKey:   r.authority.Revoke,
		CouldOpenCA: r.rotator.CouldOpen,
		ChangeCA:    r.rotator.Change,
		Log:         r.log,
	}
	tasks := []feature.Task{
		{Name: "follow the rotations", Every: rotator.Tick, Do: r.rotator.Follow()},
		// Every replica does this, because the leader's own credential may be tainted (treated as compromised).
		{Name: "revoke what tainted credentials created", Every: taskEvery, Do: revoker.Reconcile},
		// If the authority region was restored from a backup, this registers what joined after that backup.
		{Name: "complete the registry of regions", Every: askTrustEvery, Do: r.authority.Reconcile},
		{Name: "hand over a superseded trust list", Every: taskEvery, Do: r.rotator.HandOverSuperseded},
		{Name: "report a rival trust list", Every: taskEvery, Do: r.certs.ReportRival},
		{Name: "compare the region's data with what it has published", Every: taskEvery, Do: r.follower.rollback.Examine},
		// This keeps gossiped health from expiring while a region's replicated records are out of date.
		{Name: "hold the gossiped health", Every: taskEvery, Do: r.holdHealth},
		{Name: "close the connections to departed replicas", Every: membership.DepartedGrace, Do: func(context.Context) error {
			r.peers.CloseDeparted(r.members.All())
			return nil
		}},
	}
	if r.cfg.Signer != "" {
		ask := func(ctx context.Context) error { return r.rotator.AskSigner(ctx, r.cfg.Signer) }
		tasks = append(tasks, feature.Task{Name: "have the next root certified", Every: signerEvery, Do: ask})
	}
	return tasks
}

// loops returns the loops of the components and features. An error of one stops the replica.
func (r *Replica) loops() []func(context.Context) error {
	// Each replica regularly announces its addresses (At) to its siblings. Their answers say whether they could connect to
	// those (Tried), and whether the region goes on without this replica (Behind).
	announce := consensus.AnnounceHooks{
		At: func() catalog.Replica {
			at, _ := r.addrs.Now()
			return at
		},
		Tried: func(sibling string, found *pb.AddressTrial) { r.addrs.Note(sibling, found, time.Now()) },
		Behind: func(getsNoChanges bool) {
			lostAddress := r.addrs.Away(0, time.Now()) // for however short a time
			r.catalog.SetBehind(getsNoChanges || lostAddress)
		},
	}
	loops := []func(context.Context) error{
		// Connections and membership.
		r.port.Run, r.serveGRPC, r.runGossip, r.createRegion, r.rejoin,
		r.departure.stopAfterLeaving, r.followRemoval, r.region.KeepRecord, r.addrs.TryAddresses, r.addrs.FollowAddress, r.addrs.Rebind,
		func(ctx context.Context) error { return r.region.Announce(ctx, announce) },
		func(ctx context.Context) error { return r.region.KeepConfirming(ctx, r.region.CatchUpCatalog) },
		func(ctx context.Context) error { return r.region.WhileLeader(ctx, r.lead) },
		// Certificates.
		r.certs.FollowTrust, r.certs.Renewer.Run, r.certs.ApplyLeafLifetime, r.certs.Recertify, r.rotator.FollowSecrets, r.refusals.Run,
		func(ctx context.Context) error {
			r.provenance.ConfirmStart(ctx, r.importer.Synced)
			return nil
		},
		// From the sources to the clients.
		r.publisher.Run, r.follower.advanceClock, r.importer.Run, r.cache.Run, r.observer.Run, r.closeWatch.Run, r.serveClients,
		func(ctx context.Context) error { return r.follower.run(ctx, r.gateways.Notify) },
		func(ctx context.Context) error { return r.health.Run(ctx, r.operator.Examine) },
		func(ctx context.Context) error { return r.health.FollowOutages(ctx, vitals{r}) },
		func(ctx context.Context) error { return r.panics.Run(ctx, r.members.Self, r.catalog) },
		// The process.
		r.applyReloads, limitHeapGrowth,
		func(ctx context.Context) error { return r.clock.Report(ctx, r.log) },
	}
	if r.kube != nil {
		loops = append(loops, r.kube.Run)
	}
	if r.endpoint != nil {
		loops = append(loops, r.endpoint.Run)
	}
	if r.cfg.Listen.HTTP != "off" {
		loops = append(loops, func(ctx context.Context) error { return r.ready.Run(ctx, r.http, r.cfg.Listen.HTTP, r.metrics) })
	}
	if r.process.Waiting != nil {
		loops = append(loops, func(ctx context.Context) error { return r.ready.Report(ctx, r.process.Waiting) })
	}
	for _, f := range r.features {
		loops = append(loops, f.Run...)
	}
	return loops
}

// leaveTimeout limits how long a stopping replica tries to announce over gossip that it leaves.
const leaveTimeout = 500 * time.Millisecond

// runGossip runs gossip until ctx ends, and then announces that this replica leaves. The replica may return
// at another address, as a pod does. memberlist accepts a new address only after a leave, or after it has
// declared the member dead, which takes half a minute.
func (r *Replica) runGossip(ctx context.Context) error {
	gossipCtx, stopGossip := context.WithCancel(context.WithoutCancel(ctx))
	defer stopGossip()
	ended := make(chan error, 1)
	go func() { ended <- r.gossip.Run(gossipCtx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	leaveCtx, cancel := context.WithTimeout(gossipCtx, leaveTimeout)
	defer cancel()
	if err := r.gossip.Leave(leaveCtx); err != nil {
		r.log.Debug("could not tell all replicas that this replica stops", "error", err)
	}
	stopGossip()
	return <-ended
}

func (r *Replica) serveGRPC(ctx context.Context) error {
	const shutdownGrace = time.Second
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return rpc.Serve(ctx, r.servers.Main, shutdownGrace, r.port.Listener(port.GRPC)) })
	g.Go(func() error {
		r.socket.keepOpen(ctx, func(l net.Listener) {
			g.Go(func() error {
				_ = r.servers.Main.Serve(l) // it ends with the server, or when l is replaced
				return nil
			})
		})
		return nil
	})
	g.Go(func() error { return rpc.Serve(ctx, r.servers.Enroll, shutdownGrace, r.port.Listener(port.Enroll)) })
	return g.Wait()
}

// createRegion creates the region if this is the first start of its first replica.
func (r *Replica) createRegion(ctx context.Context) error {
	if r.founding == nil {
		close(r.founded)
		return nil
	}
	if err := r.authority.Found(ctx, r.founding); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	close(r.founded)
	return r.dir.RemoveFounding()
}

// withClock lets the loops of streaming calls share the wake-ups of the replica's own loops.
func withClock(s *wait.Clock) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		return handle(server, clockedStream{stream, s.In(stream.Context())})
	}
}

type clockedStream struct {
	grpc.ServerStream
	ctx context.Context
}

// Context implements [grpc.ServerStream].
func (s clockedStream) Context() context.Context { return s.ctx }
