package operator

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

// The default and maximum number of audit entries in a response.
const (
	defaultAudit = 100
	maxAudit     = 10_000
)

// ListAudit lists this region's changes, newest first.
func (s *Server) ListAudit(_ context.Context, r *pb.ListAuditRequest) (*pb.ListAuditResponse, error) {
	limit := int(r.GetLimit())
	switch {
	case limit == 0:
		limit = defaultAudit
	case limit > maxAudit:
		return nil, apierror.Invalid("at most %d entries can be requested, found %d; filter by time or actor instead", maxAudit, limit)
	}
	var entries []state.AuditEntry
	s.Raft.Read(func(st *state.State) { entries = st.Audit(0) }) // all entries, oldest first
	var matching []*state.AuditEntry
	for i := range slices.Backward(entries) {
		e := &entries[i]
		if len(matching) >= limit {
			break
		}
		tooOld := r.GetSince() != nil && e.Time.Before(r.GetSince().AsTime())
		if tooOld || !actorMatches(e.Actor, r.GetActor()) {
			continue
		}
		// With Tainted, list only the changes that may have been made with a compromised credential.
		if !r.GetTainted() || s.Provenance.NeedsReview(e) {
			matching = append(matching, e)
		}
	}
	part, next, err := objectapi.Page(r.GetPage(), matching, func(e *state.AuditEntry) string { return strconv.FormatUint(e.Seq, 10) },
		func(e *state.AuditEntry) *pb.AuditEntry { return auditEntry(*e, s.Self.Region) })
	return &pb.ListAuditResponse{Entries: part, NextPage: next}, err
}

// actorMatches reports whether an actor matches the filter. "uid:0" matches that user on any replica.
func actorMatches(actor, filter string) bool {
	return filter == "" || actor == filter || strings.HasPrefix(filter, "uid:") && strings.HasPrefix(actor, filter+"@")
}

// isAutomatic reports whether an actor is a replica, a workload or the holder of a token. A replica that forwards
// the change of an operator is named "REPLICA for OPERATOR".
// The other actors are people: an operator's SPIFFE ID, "uid:N@REPLICA" on the local socket, or a Kubernetes object.
func isAutomatic(actor string) bool {
	if _, origin, forwarded := strings.Cut(actor, " for "); forwarded {
		return isAutomatic(origin)
	}
	if id, err := identity.ParseIDString(actor); err == nil {
		return id.Kind != identity.Operator
	}
	return !strings.HasPrefix(actor, "uid:") && !strings.HasPrefix(actor, catalog.FromKubernetes)
}

func auditEntry(e state.AuditEntry, region string) *pb.AuditEntry {
	out := &pb.AuditEntry{
		Time: timestamppb.New(e.Time), Index: e.Seq, Actor: e.Actor,
		Action: e.Action, Subject: e.Target, Detail: e.Detail, Region: region, Automatic: isAutomatic(e.Actor),
	}
	if strings.HasPrefix(e.Target, string(token.KindMachine)+"/") {
		out.Detail = machinetoken.WithoutSalt(e.Detail) // the detail quotes the token's record, with the salt of its hash
	}
	// From is "ORIGIN via replica NAME", perhaps followed by a tag that lists the caller's credentials.
	origin, _ := provenance.Untag(e.From)
	out.Origin, out.Replica, _ = strings.Cut(origin, provenance.Via)
	if e.Action == string(state.TypeAudit) { // an event that changed no state, such as a backup; its detail is "ACTION: DETAIL"
		if action, detail, ok := strings.Cut(e.Detail, ": "); ok {
			out.Action, out.Detail = action, detail
		}
	}
	return out
}
