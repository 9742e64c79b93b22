package rotator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
)

// maxReport limits an acknowledgement or a report, in bytes.
const maxReport = 1 << 20

// Follow returns the task that every replica runs at each [Tick]: it follows the plan and acknowledges it.
func (r *Rotator) Follow() func(context.Context) error {
	keptNoLedger := func(stored catalog.Replica) bool { // the data directory is from release 0.1
		return stored.Name == r.Members.Self.Name && stored.MaxProtocol > 0 && stored.MaxProtocol < raftprotocol.Rotation
	}
	if slices.ContainsFunc(r.Members.Of(r.Members.Self.Region), keptNoLedger) {
		r.Certs.Ledger.Doubt() // marks the ledger of issued certificates as incomplete
	}
	return r.paced(func(ctx context.Context) error {
		err := r.Certs.FollowPlan(ctx)
		r.completeLedger()
		return errors.Join(err, r.acknowledge(ctx))
	})
}

// acknowledge tells the region's leader how far this replica has followed the rotation plan, and which certificates are in use
// (the ledger's holders). It sends nothing while the ledger is incomplete, because a key in use could then be removed.
func (r *Rotator) acknowledge(ctx context.Context) error {
	ack := r.Certs.Ack()
	r.awaitKubelets() // does not block: it notes in the ledger until when pods may have an older bundle
	holders, complete := r.Certs.Ledger.Holders()
	switch {
	case !complete:
		return nil
	case r.Region.IsLeader():
		r.noteAck(ack)
		return nil
	}
	req := &pb.AcknowledgeRequest{Trust: r.Certs.TrustFor(r.leaderTrust.Load())} // sends the trust data that the leader lacks
	var ackErr, holdersErr error
	req.Ack, ackErr = json.Marshal(ack)
	req.Holders, holdersErr = json.Marshal(holders)
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := consensus.OnLeader(ctx, r.Region, func(ctx context.Context, c *grpc.ClientConn) (*pb.AcknowledgeResponse, error) {
		return pb.NewSiblingsClient(c).Acknowledge(ctx, req)
	})
	if err != nil {
		r.Log.Debug("could not send the acknowledgement to the leader", "error", err) // perhaps there is no leader
		return errors.Join(ackErr, holdersErr)
	}
	r.learn(answer.GetTrust(), answer.GetProgress())
	return r.mergeHolders(answer.GetHolders())
}

// Acknowledged records the acknowledgement of another replica in the region.
func (r *Rotator) Acknowledged(sibling string, req *pb.AcknowledgeRequest) (*pb.AcknowledgeResponse, error) {
	var ack rotation.Ack
	// Merge the holders before recording the acknowledgement. Otherwise a rotation could remove a key that they still use.
	if err := cmp.Or(r.mergeHolders(req.GetHolders()), decode(req.GetAck(), &ack)); err != nil {
		return nil, err
	}
	ack.Replica = sibling
	r.noteAck(ack)
	r.Certs.Learn(req.GetTrust())
	holders, _ := r.Certs.Ledger.Holders()
	encoded, err := json.Marshal(holders)
	return &pb.AcknowledgeResponse{Trust: r.Certs.TrustFor(req.GetTrust()), Holders: encoded, Progress: r.progress.Load()}, err
}

func (r *Rotator) noteAck(ack rotation.Ack) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.acks.put(ack.Replica, ack)
}

func (r *Rotator) mergeHolders(encoded []byte) error {
	var holders rotation.Holders
	err := decode(encoded, &holders)
	if err == nil {
		r.Certs.Ledger.Merge(holders...)
	}
	return err
}

func decode(encoded []byte, into any) error {
	if len(encoded) > maxReport {
		return fmt.Errorf("%w: expected at most %d bytes, found %d", enroll.ErrInvalid, maxReport, len(encoded))
	}
	if err := json.Unmarshal(encoded, into); err != nil {
		return fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
	}
	return nil
}
