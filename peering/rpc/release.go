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

// checkRelease refuses the calls of a replica that is too old.
//
// A caller states its protocol in its user agent. Release 0.7.0 and earlier do not, so their record decides. The record of an
// upgraded replica is outdated until Raft has stored the new one and replication has delivered it, and both must therefore
// continue: a sibling keeps the calls by which it takes part in Raft, and this replica keeps importing from an old region. The
// state machine refuses every command that a registered sibling could not read.
func (a *Access) checkRelease(ctx context.Context, caller identity.ID, method string) error {
	switch method {
	case pb.Siblings_Propose_FullMethodName, pb.Siblings_ReadIndex_FullMethodName, pb.Siblings_Announce_FullMethodName:
		return nil
	}
	highest := statedProtocol(ctx)
	if highest == 0 && a.RecordedProtocol != nil {
		highest = a.RecordedProtocol(caller.Region, caller.Name)
	}
	err := raftprotocol.CheckPeer("replica "+caller.Region+"/"+caller.Name, highest)
	if err == nil {
		return nil
	}
	limit, _ := a.oldReplicaLogs.LoadOrStore(caller, &rate.Sometimes{Interval: time.Minute})
	limit.(*rate.Sometimes).Do(func() { a.Log.Error("refusing the calls of an old replica", "error", err) })
	return Error(codes.FailedPrecondition, ReasonIncompatible, err.Error())
}

// statedProtocol returns the protocol in the caller's user agent, or 0.
func statedProtocol(ctx context.Context) int {
	for _, agent := range metadata.ValueFromIncomingContext(ctx, "user-agent") {
		product, _, _ := strings.Cut(agent, " ")
		if number, isStated := strings.CutPrefix(product, userAgentPrefix); isStated {
			protocol, _ := strconv.Atoi(number) // an invalid number states nothing
			return protocol
		}
	}
	return 0
}
