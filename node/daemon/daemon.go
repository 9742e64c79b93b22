// Package daemon runs on each Kubernetes node. It reports who calls the node's pods and whom they call, closes kept connections when it
// is asked to, and frees pods from endpoints that are lost.
//
// It acts only on the targets that a replica has named on the current stream. Without a stream it touches no connection.
package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"google.golang.org/grpc"
	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/internal/api/nodespb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/rescue"
	"github.com/federator/federator/mesh/sockets"
)

// reconnectAfter is the pause between two streams.
const reconnectAfter = time.Second

// "federator check --context" looks for these messages in a daemon's log. The second is repeated every minute.
const (
	ConnectedMessage    = "connected to a replica"
	DisconnectedMessage = "no replica is connected, so connections are neither moved nor rescued"
)

// Stream leads to a replica of the node's cluster, which knows the node's name.
type Stream = grpc.BidiStreamingClient[nodespb.Report, nodespb.Instructions]

// Config has what a daemon needs. It must run in the network and process namespaces of the node.
type Config struct {
	Client kubernetes.Interface
	Node   string
	// Connect opens a stream, which ends with ctx.
	Connect func(ctx context.Context) (Stream, error)
	Log     *slog.Logger
}

type daemon struct {
	Config
	pods    *pods
	servers *servers
	targets *targets
	rescuer *rescue.Rescuer
	// reports has those that wait to be sent.
	reports chan *nodespb.Report
}

// Run blocks until ctx ends.
func Run(ctx context.Context, c Config) error {
	d := &daemon{Config: c, targets: newTargets(), reports: make(chan *nodespb.Report, 256)}
	var err error
	if d.pods, err = newPods(c.Client, c.Node); err != nil {
		return err
	}
	d.servers = newServers(d.pods, d.report, c.Log)
	d.rescuer = rescue.New(rescue.Clients{IsNode: true, Open: d.pods.openClients, Files: sockets.Namespace.FindFiles}, c.Log)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { d.pods.informer.RunWithContext(ctx) })
	running.Go(func() { d.servers.run(ctx) })
	running.Go(func() { d.reportFlows(ctx) })
	running.Go(func() { d.rescuer.Run(ctx) })
	var warned time.Time
	for ctx.Err() == nil {
		err := d.follow(ctx, &running)
		if ctx.Err() == nil && time.Since(warned) > time.Minute {
			warned = time.Now()
			c.Log.Warn(DisconnectedMessage, "error", err)
		}
		wait.For(ctx, reconnectAfter)
	}
	return nil
}

// report drops a report that no replica takes now. The next one has all that it had.
func (d *daemon) report(r *nodespb.Report) {
	select {
	case d.reports <- r:
	default:
	}
}

// follow carries out the instructions of one stream, and returns why it has ended.
func (d *daemon) follow(ctx context.Context, running *sync.WaitGroup) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := d.Connect(ctx)
	if err != nil {
		return err
	}
	defer d.targets.forget()
	defer d.rescuer.Replace(nil)
	defer d.servers.disconnect()
	for len(d.reports) > 0 { // a replica dates a report by its arrival
		<-d.reports
	}
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case r := <-d.reports:
				_ = stream.Send(r) // Recv returns the error
			}
		}
	})
	for isFirst := true; ; isFirst = false {
		next, err := stream.Recv()
		if err != nil {
			return err
		}
		if isFirst {
			d.Log.Info(ConnectedMessage)
		}
		d.targets.follow(next)
		for _, t := range next.Targets {
			// An endpoint that had left before this stream has no connections that wait.
			if address, err := netip.ParseAddrPort(t.Address); err == nil && (!isFirst || t.State > nodespb.TargetState_TARGET_STATE_LEFT) {
				d.rescuer.Mark(address, rescue.State(t.State))
			}
		}
		if next.Servers != nil {
			d.servers.follow(next.Servers, isFirst)
		}
		for _, a := range next.Attempts {
			running.Go(func() { d.attempt(ctx, a) })
		}
	}
}

// attemptTimeout leaves time for one lost SYN.
const attemptTimeout = 1500 * time.Millisecond

// attempt connects from a pod to a target, and reports the result.
func (d *daemon) attempt(ctx context.Context, a *nodespb.Attempt) {
	defer d.report(&nodespb.Report{Attempts: []*nodespb.Attempt{a}})
	from, _ := netip.ParseAddr(a.From)
	to, _ := netip.ParseAddrPort(a.To)
	p, isKnown := d.pods.at(from)
	if !isKnown || !d.targets.has(to) {
		return
	}
	namespace, err := d.pods.open(p.uid)
	if err != nil {
		return
	}
	defer namespace.Close()
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	err = namespace.Connect(ctx, to)
	failure, isOfNetwork := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		a.Result = nodespb.AttemptResult_ATTEMPT_RESULT_CONNECTED
	case isOfNetwork && failure.Timeout():
		a.Result = nodespb.AttemptResult_ATTEMPT_RESULT_TIMED_OUT
	case isOfNetwork:
		a.Result = nodespb.AttemptResult_ATTEMPT_RESULT_REJECTED
	}
}
