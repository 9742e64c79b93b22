// Package diagnose produces the answers of "federator check" and "federator status".
//
// A [View] is a snapshot of what one replica knows. Pure functions turn it into a status or a list of problems, so every finding
// can be tested in a table. The view itself checks only what every replica has: its Raft, its peers, its trust list, and the
// sources and services of the catalog. Every feature keeps its state and its checks in its own package, as a [feature.Snapshot].
// Package problem describes how a finding is declared.
//
// A new problem needs its check, with the declared code from which "make manual" writes docs/reference/problems.md, and a test case that is
// registered with registerCases (check_guard_test.go). The features' test cases are in this package too, because its tests also
// verify how each case is merged with the reports of other replicas, and how it affects health.
//
// [Diagnostics] collects the snapshots of the features, and the results of the region's other replicas.
package diagnose

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
)

const (
	// MaxReport limits the size of one replica's report, in bytes.
	MaxReport = 256 << 10
	// reconnectTimeout limits the wait for a failed connection to recover, before a replica is asked for its report.
	reconnectTimeout = time.Second
	// alivePoll is how often a pending request looks whether its replica has stopped answering heartbeats.
	alivePoll = 100 * time.Millisecond
)

var errNoHeartbeat = errors.New("it does not answer heartbeats")

// Diagnostics collects, for the operator API of one replica, the snapshots of the features and the reports of other replicas.
type Diagnostics struct {
	Members *membership.Members
	Peers   *membership.Peers
	// Alive reports whether a replica of the region answers heartbeats.
	Alive    func(name string) bool
	Features []feature.Feature
}

// Report is what another replica of the region found, or why it could not be asked.
type Report struct {
	Replica string
	Result  *pb.CheckResponse
	Err     error
}

// AskRegion asks the other replicas of the region concurrently, and returns their reports ordered by name.
func (d *Diagnostics) AskRegion(ctx context.Context) []Report {
	check := func(ctx context.Context, replica catalog.Replica, conn *grpc.ClientConn) (*pb.CheckResponse, error) {
		return ask(ctx, conn, func() bool { return d.Alive(replica.Name) })
	}
	reports := []Report{}
	for _, reply := range membership.AskEach(ctx, d.Peers.Client, membership.Distinct(d.Members.Siblings()), check) {
		reports = append(reports, Report{Replica: reply.Replica.Name, Result: reply.Answer, Err: reply.Err})
	}
	return reports
}

// ask requests one report. It gives up soon after the replica stops answering heartbeats, so
// that a dead replica does not slow down check during an outage.
func ask(ctx context.Context, conn *grpc.ClientConn, alive func() bool) (*pb.CheckResponse, error) {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		for wait.For(ctx, alivePoll) {
			if !alive() {
				cancel(errNoHeartbeat)
			}
		}
	})
	if conn.GetState() == connectivity.TransientFailure && alive() {
		reconnect(ctx, conn)
	}
	result, err := pb.NewSiblingsClient(conn).Check(ctx, &pb.CheckRequest{}, grpc.MaxCallRecvMsgSize(MaxReport))
	if err != nil && errors.Is(context.Cause(ctx), errNoHeartbeat) {
		return nil, errNoHeartbeat
	}
	return result, err
}

// reconnect skips gRPC's backoff, during which a replica that has just restarted would be reported as unreachable.
func reconnect(ctx context.Context, conn *grpc.ClientConn) {
	ctx, cancel := context.WithTimeout(ctx, reconnectTimeout)
	defer cancel()
	conn.ResetConnectBackoff()
	conn.WaitForStateChange(ctx, connectivity.TransientFailure)
}

// SnapshotFeatures returns the state of the replica's features.
func (d *Diagnostics) SnapshotFeatures() (snapshots []feature.Snapshot) {
	for _, f := range d.Features {
		if f.Snapshot != nil {
			snapshots = append(snapshots, f.Snapshot())
		}
	}
	return snapshots
}
