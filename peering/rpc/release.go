package rpc

import (
	"context"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// ReasonIncompatible is the [Reason] of the refusal of a release that is too old.
const ReasonIncompatible = "INCOMPATIBLE"

// userAgentPrefix is followed by the highest Raft protocol of the client.
const userAgentPrefix = "federator-protocol/"

// lastUnstated is the highest protocol of the releases whose user agent states none.
const lastUnstated = raftprotocol.Handover

// checkRelease refuses the calls of a replica that is too old.
//
// An old replica of this region may still make the calls by which it takes part in Raft and updates its record. The state machine
// reads that record, and refuses every command that the old replica could not read.
func (a *Access) checkRelease(ctx context.Context, caller identity.ID, method string) error {
	switch method {
	case pb.Siblings_Propose_FullMethodName, pb.Siblings_ReadIndex_FullMethodName, pb.Siblings_Announce_FullMethodName:
		return nil
	}
	err := raftprotocol.CheckPeer("replica "+caller.Region+"/"+caller.Name, statedProtocol(ctx))
	if err == nil {
		return nil
	}
	limit, _ := a.oldReplicaLogs.LoadOrStore(caller, &rate.Sometimes{Interval: time.Minute})
	limit.(*rate.Sometimes).Do(func() { a.Log.Error("refusing the calls of an old replica", "error", err) })
	return Error(codes.FailedPrecondition, ReasonIncompatible, err.Error())
}

// statedProtocol returns the protocol in the caller's user agent, or [lastUnstated].
func statedProtocol(ctx context.Context) int {
	for _, agent := range metadata.ValueFromIncomingContext(ctx, "user-agent") {
		product, _, _ := strings.Cut(agent, " ")
		if number, isStated := strings.CutPrefix(product, userAgentPrefix); isStated {
			if protocol, _ := strconv.Atoi(number); protocol > 0 { // an invalid number states nothing
				return protocol
			}
		}
	}
	return lastUnstated
}
