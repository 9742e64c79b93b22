package inpod

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/pod"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica"
)

// Options configure a replica in a pod.
type Options struct {
	// Pod describes the pod, and has the client for the API server.
	Pod pod.Pod
	// Region and Cluster are those of the replica; its name is derived from the pod's.
	Region, Cluster string
	// Network is the network in which a new replica joins. If it is set, the replica also publishes the
	// root pins for the pods of the gateways.
	Network string
	// EgressGateway also makes it publish those pins.
	EgressGateway bool
	// Expose says how replicas outside the cluster reach this one. Addresses in Config.Advertise take
	// precedence.
	Expose pod.Exposure
	// Config is valid, with its defaults.
	Config replica.Config
	// Build is the version of this binary.
	Build string
	Log   *slog.Logger
	// Ports are the exposed ports. The zero value means the defaults of package pod.
	Ports Ports
	// Rights records the requests that the API server denies to the client of Pod. It may be nil.
	Rights *kube.Rights
	// Process connects the replica to this process.
	Process replica.Process
	// Patience is passed to [pod.Inviter].
	Patience time.Duration
}

// Ports are the ports on which other machines reach a replica.
type Ports struct{ Peer, Gossip, DNS string }

// The pauses between attempts to join, and how long a replica may take to leave.
const (
	firstRetry  = time.Second
	leaveWithin = 25 * time.Second
)

// alarmCredentials is where the manifests mount the optional Secret federator-alarms.
const alarmCredentials = "/etc/federator-alarms/credentials.yaml"

// Run joins the replica to its region if necessary, and runs it until ctx ends or it has left. If the pod
// stops because its StatefulSet was scaled down, the replica leaves its region first.
func Run(ctx context.Context, o Options) error {
	if o.Ports == (Ports{}) {
		o.Ports = Ports{pod.PeerPort, pod.GossipPort, pod.DNSPort}
	}
	if k := &o.Config.Kubernetes; k.Enabled {
		setIfEmpty(&k.Namespace, o.Pod.Self.Namespace)
	}
	setIfEmpty(&o.Config.AlarmCredentials, alarmCredentials)
	rightsCtx, stopRights := context.WithCancel(ctx)
	var reviews sync.WaitGroup
	reviews.Go(func() { o.Rights.Run(rightsCtx) })
	defer reviews.Wait()
	defer stopRights()
	r := &runner{Options: o}
	if err := r.becomeMember(ctx); err != nil {
		if ctx.Err() != nil {
			return nil // the pod was stopped while it waited
		}
		return err
	}
	return r.serve(ctx)
}

// runner holds the state of one call of [Run].
type runner struct {
	Options
	cleanupErr       error // why the join credentials could not be deleted
	followsBalancers bool  // the advertised addresses come from the pod's load balancers
	restarting       atomic.Bool
	mu               sync.Mutex
	waiting          string // why the pod is not ready, for /readyz; guarded by mu
}

// becomeMember determines the addresses and joins the region. It serves the kubelet's probes meanwhile.
func (r *runner) becomeMember(ctx context.Context) error {
	ctx, done := context.WithCancel(ctx)
	defer done()
	g, ctx := errgroup.WithContext(ctx)
	if address := r.Config.Listen.HTTP; address != "off" {
		g.Go(func() error { return replica.ServeWaiting(ctx, address, r.waitingFor) })
	}
	g.Go(func() error {
		defer done()
		if err := r.recoverIfRequested(); err != nil {
			return err
		}
		if err := r.vacate(); err != nil {
			return err
		}
		if err := r.findZoneAndAddresses(ctx); err != nil {
			return err
		}
		return r.ensureMember(ctx)
	})
	return g.Wait()
}

// waitingFor returns what the pod waits for, or "" if it waits for nothing external.
func (r *runner) waitingFor() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.waiting
}

// setWaitingFor notes what the pod waits for, and logs it when that changes.
func (r *runner) setWaitingFor(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if what != r.waiting && what != "" {
		r.Log.Info("waiting", "for", what)
	}
	r.waiting = what
}

// vacate empties the volume of a replica that has left its region. It must run first. Otherwise the pod would
// be mistaken for a member, which starts without waiting for its addresses and its zone.
func (r *runner) vacate() error {
	emptied, err := replica.Vacate(r.Config.DataDir)
	if emptied {
		r.Log.Info("the replica on this volume had left its region; the pod joins as a new replica")
	}
	return err
}

// memberAPITimeout limits the API requests of an existing member at startup. Without a response, the replica
// runs with its stored settings.
const memberAPITimeout = 5 * time.Second

func (r *runner) findZoneAndAddresses(ctx context.Context) error {
	member := replica.HasReplica(r.Config.DataDir)
	a := &r.Config.Advertise
	r.followsBalancers = r.Expose.UsesLoadBalancer() && a.Peer == "" && a.Gossip == ""
	if err := r.findAddresses(ctx, member); err != nil {
		return err
	}
	setIfEmpty(&a.DNS, pod.HostPort(r.Pod.Self.IP.String(), r.Ports.DNS))
	if a.Zone == "" {
		a.Zone = r.zone(ctx, member)
	}
	r.setWaitingFor("")
	return ctx.Err()
}

// zone returns the zone of the pod's node, or "" if it is unknown. A pod that is not a member yet waits for
// the API server, because it would otherwise join without a zone.
func (r *runner) zone(ctx context.Context, member bool) (zone string) {
	lookUp := func() (err error) {
		short, cancel := context.WithTimeout(ctx, memberAPITimeout)
		defer cancel()
		zone, err = r.Pod.Zone(short)
		return err
	}
	if member {
		if err := lookUp(); err != nil {
			r.Log.Warn("could not determine the zone of this pod; the replica keeps its previous zone", "error", err)
		}
		return zone
	}
	mayPass := func(err error) bool { return !apierrors.IsForbidden(err) && !apierrors.IsNotFound(err) }
	err := r.retry(ctx, "determine the zone of this pod", mayPass, lookUp)
	if err != nil && ctx.Err() == nil {
		r.Log.Warn("could not determine the zone of this pod; the replica joins without a zone, and tries again at its next start", "error", err)
	}
	return zone
}

// findAddresses determines the pod's addresses. An existing member does not wait for them.
func (r *runner) findAddresses(ctx context.Context, member bool) error {
	lookupCtx, cancel := ctx, context.CancelFunc(func() {})
	if member {
		lookupCtx, cancel = context.WithTimeout(ctx, memberAPITimeout)
	}
	defer cancel()
	if r.Expose == pod.BySharedLoadBalancer {
		return r.findSharedAddresses(ctx, lookupCtx)
	}
	for _, target := range []struct {
		address *string
		find    func(context.Context, pod.Exposure, func(string)) (string, error)
		port    string
	}{{&r.Config.Advertise.Peer, r.Pod.Address, r.Ports.Peer}, {&r.Config.Advertise.Gossip, r.Pod.GossipAddress, r.Ports.Gossip}} {
		if *target.address != "" {
			continue
		}
		host, err := target.find(lookupCtx, r.Expose, r.setWaitingFor)
		switch {
		case err == nil:
			*target.address = pod.HostPort(host, target.port)
		case ctx.Err() != nil || !member:
			return err
		default:
			r.Log.Warn("could not determine the address of this pod; other replicas keep using its previous address",
				"port", target.port, "error", err)
		}
	}
	return nil
}

func setIfEmpty(field *string, value string) { *field = cmp.Or(*field, value) }

// ensureMember joins the replica if it is not a member. It then deletes the join credentials, even if an earlier
// start joined and was interrupted.
func (r *runner) ensureMember(ctx context.Context) error {
	if !replica.HasReplica(r.Config.DataDir) {
		if err := r.retry(ctx, "become a member", wait.AnyError, func() error { return r.createOrJoin(ctx) }); err != nil {
			return err
		}
	} else if err := r.retry(ctx, "resume the replica on this volume", wait.AnyError, func() error { return r.mayResume(ctx) }); err != nil {
		return err
	}
	r.setWaitingFor("")
	short, cancel := context.WithTimeout(ctx, memberAPITimeout)
	defer cancel()
	r.cleanupErr = r.cleanUpJoin(short)
	if r.cleanupErr != nil && ctx.Err() == nil {
		r.Log.Warn("could not "+cleanupAction+"; trying again while this replica runs", "error", r.cleanupErr)
	}
	return ctx.Err()
}

func (r *runner) place(name string) replica.Place {
	a := r.Config.Advertise
	return replica.Place{
		DataDir: r.Config.DataDir, Region: r.Region, Cluster: r.Cluster, Network: r.Network, Zone: a.Zone, Name: name,
		PeerAddress: a.Peer, GossipAddress: a.Gossip, DNSAddress: a.DNS, Build: r.Build,
	}
}

// createOrJoin creates the trust domain or joins it, depending on the objects in the cluster.
func (r *runner) createOrJoin(ctx context.Context) (err error) {
	if r.Pod.DiskID, err = ensureDiskID(datadir.Dir(r.Config.DataDir)); err != nil {
		return err
	}
	admission, err := r.Pod.Admit(ctx, r.setWaitingFor)
	if err != nil {
		return err
	}
	if admission.Founding != nil {
		return r.createTrustDomain(ctx, *admission.Founding)
	}
	return r.join(ctx, admission)
}

// ensureDiskID returns the disk ID with which a replica would join in a data directory. The directory need not exist.
func ensureDiskID(dir datadir.Dir) (string, error) {
	if err := os.MkdirAll(string(dir), 0o700); err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	lock, err := dir.Lock()
	if err != nil {
		return "", err
	}
	defer lock.Close()
	return dir.DiskID()
}

func (r *runner) createTrustDomain(ctx context.Context, f pod.Founding) error {
	result, err := replica.Init(replica.InitOptions{
		Place: r.place(r.Pod.Self.Name), TrustDomain: f.TrustDomain, RecoveryRecipient: f.RecoveryRecipient,
	})
	if err != nil {
		return fmt.Errorf("create the trust domain of ConfigMap %s: %w", pod.InitName, err)
	}
	r.Log.Info("founded the trust domain", "trustDomain", f.TrustDomain, "rootPin", result.RootPin)
	// The replica must not run before this is recorded. Otherwise, after the loss of its volume, it would
	// create a second trust domain.
	return r.retry(ctx, "record that the trust domain was created", wait.AnyError, func() error { return r.Pod.Founded(ctx) })
}

func (r *runner) join(ctx context.Context, admission pod.Admission) error {
	tok, err := token.Parse(admission.Token)
	if err != nil {
		return fmt.Errorf("the token in Secret %s: %w", admission.SecretName(), err)
	}
	result, err := r.joinWithName(ctx, admission, tok)
	if err != nil {
		return r.discardRefusedToken(ctx, admission, err)
	}
	r.Log.Info("joined", "trustDomain", result.TrustDomain, "epoch", result.Epoch, "founded", result.Founding)
	for _, w := range result.Warnings {
		r.Log.Warn(w)
	}
	return nil
}

// discardRefusedToken deletes a token that was permanently refused, so that a new one is created. A pod that was killed
// while joining restarts with a used token. It returns the reason why the join failed.
func (r *runner) discardRefusedToken(ctx context.Context, admission pod.Admission, refusal error) error {
	// A token that was refused as unknown is kept: the refusing replica may not have replayed its Raft log yet.
	if !errors.Is(refusal, enroll.ErrReused) && !errors.Is(refusal, enroll.ErrExpired) {
		return refusal
	}
	short, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return errors.Join(refusal, r.Pod.Discard(short, admission))
}

// retry tries until it succeeds or ctx ends, and reports what the pod waits for.
func (r *runner) retry(ctx context.Context, what string, retryable func(error) bool, try func() error) error {
	return wait.Retry(ctx, r.Log, what, retryable, func() error {
		err := try()
		if err != nil && retryable(err) {
			r.setWaitingFor(fmt.Sprintf("another attempt to %s: %v", what, err))
		}
		return err
	})
}

// serve runs the replica and its inviter, which creates join tokens for new pods and removes members whose pod or volume is gone.
// After ctx ends, the replica may keep running briefly to leave its region.
func (r *runner) serve(ctx context.Context) error {
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	agent, err := dial(r.Config.Listen.Socket, r.Cluster) // a client of this same replica
	if err != nil {
		return err
	}
	defer agent.Close()
	agent.inClusterAddress = r.inClusterAddress()
	statefulSet, _, err := r.Pod.Self.Ordinal()
	if err != nil {
		return err
	}
	thisPod := &replica.Pod{Namespace: r.Pod.Self.Namespace, StatefulSet: statefulSet, Rights: r.Rights, Restarting: &r.restarting}
	g, running := errgroup.WithContext(running)
	if r.Expose == pod.BySharedLoadBalancer {
		g.Go(func() error { return r.keepEndpoint(running) })
	}
	if r.followsBalancers {
		moved := make(chan replica.Advertise)
		r.Process.Moved = moved
		g.Go(func() error { return r.follow(running, moved) })
	}
	g.Go(func() error {
		defer stop()
		return replica.Run(running, r.Config, r.Log, thisPod, r.Process)
	})
	inviter := &pod.Inviter{Core: r.Pod.Core, Self: r.Pod.Self, Membership: agent, Log: r.Log,
		Now: time.Now, Every: r.Pod.Every, Patience: r.Patience}
	if stored, err := datadir.Dir(r.Config.DataDir).ReplicaInfo(); err == nil && kubenames.IsQualified(r.Cluster, stored.Replica.Name) {
		inviter.ReplicaName = func(name string) string { return kubenames.Qualified(r.Cluster, name) }
	}
	g.Go(func() error { return inviter.Run(running) })
	g.Go(func() error { return r.awaitRecoveryRequest(running) })
	g.Go(func() error { return r.keepGatewayTrust(running, agent) })
	g.Go(func() error {
		r.retryCleanup(running)
		return nil
	})
	g.Go(func() error {
		select {
		case <-running.Done():
			return nil
		case <-ctx.Done():
		}
		if !r.leave(running, agent) {
			stop()
		}
		return nil
	})
	if err := g.Wait(); err != nil && !errors.Is(err, replica.ErrLeft) && !errors.Is(err, errRecoveryRequested) {
		return err
	}
	return nil
}

// leave removes the replica from its region if the pod is removed permanently, and reports whether it did.
// The replica then stops by itself.
func (r *runner) leave(ctx context.Context, agent *agent) bool {
	ctx, cancel := context.WithTimeout(ctx, leaveWithin)
	defer cancel()
	for {
		scaledDown, err := r.Pod.ScaledDown(ctx)
		if err == nil && !scaledDown {
			return false
		}
		if err == nil {
			if err = agent.leave(ctx, ""); err == nil {
				r.Log.Info("the StatefulSet was scaled down: this replica has left its region")
				return true
			}
		}
		r.Log.Warn("could not leave the region; trying again", "error", err)
		if !wait.For(ctx, firstRetry) {
			r.Log.Warn("this replica stops without having left its region; the other replicas will remove it")
			return false
		}
	}
}
