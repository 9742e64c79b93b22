package operator

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/ca/provenance"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
)

// mayCreateCredentials refuses a caller whose own credential is tainted.
func (s *Server) mayCreateCredentials(ctx context.Context) error {
	if s.Provenance == nil {
		return nil
	}
	if err := s.Provenance.CheckCreator(ctx); err != nil {
		return rpc.Error(codes.PermissionDenied, rpc.ReasonNotAllowed, err.Error())
	}
	return nil
}

// recordCreator notes that the caller creates or renews a credential, so that a later taint can revoke it.
func (s *Server) recordCreator(ctx context.Context, c provenance.Credential, renewed bool) error {
	if err := s.mayCreateCredentials(ctx); err != nil || s.Provenance == nil {
		return err
	}
	return refused(s.Provenance.Record(ctx, s.meta(ctx), c, renewed))
}

// grantFor returns the [catalog.Operator.Grant] for a new certificate of an operator, and records
// its creator. The operator's earlier certificates stay valid only if its role still exists.
func (s *Server) grantFor(ctx context.Context, key catalog.ObjectKey) (string, error) {
	if err := s.mayCreateCredentials(ctx); err != nil {
		return "", err
	}
	if err := s.Proposer.CatchUp(ctx); err != nil { // another replica may have just deleted the role
		return "", refused(err)
	}
	var role catalog.Operator
	o, err := s.object(key.Kind, key.Name)
	renewed, credential := err == nil && json.Unmarshal(o.Spec, &role) == nil, provenance.Operator(key.Name)
	if renewed && s.Provenance != nil && s.Provenance.IsTainted(credential) {
		if _, err := s.write(ctx, key, nil); err != nil {
			return "", err
		}
		renewed = false
	}
	if !renewed {
		role.Grant = rand.Text()
	}
	return role.Grant, s.recordCreator(ctx, credential, renewed)
}

// maxKept bounds the credentials of one ca keep.
const maxKept = 1000

// keepCredentials makes the caller the creator of credentials.
func (s *Server) keepCredentials(ctx context.Context, r *pb.ChangeCARequest) (*pb.ChangeCAResponse, error) {
	names := r.GetCredentials()
	if len(names) == 0 || len(names) > maxKept || r.GetDryRun() || s.Provenance == nil {
		return nil, invalid("expected 1 to %d credentials and no dry run, found %d", maxKept, len(names))
	}
	// The local user of a voter in the authority region has the root key anyway. Without this
	// exception, nobody could keep anything in a federation whose replicas are all tainted.
	caller, _ := rpc.PeerOf(ctx)
	_, votes := s.Signer()
	root := caller.Local != nil && votes && s.Self.Region == s.Known.Authority()
	if err := s.mayCreateCredentials(ctx); err != nil && !root {
		return nil, err
	}
	for _, name := range names {
		if strings.HasPrefix(name, string(provenance.Token(""))) || !s.Provenance.Exists(provenance.Credential(name)) {
			return nil, rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("%.300q does not exist, and nothing was changed; expected operator/NAME, machine/ID or replica/REGION/NAME", name))
		}
	}
	answer := &pb.ChangeCAResponse{}
	for _, name := range names {
		if err := s.Provenance.Keep(ctx, s.meta(ctx), provenance.Credential(name), root); err != nil {
			return nil, refused(err)
		}
		if _, err := s.note(ctx, "ca-keep", name, "the caller counts as its creator"); err != nil {
			return nil, err
		}
		answer.Plan = append(answer.Plan, name+" now counts as created by "+s.actor(ctx))
	}
	return answer, nil
}

// recordDeparture makes the other regions reject a replica once it is removed.
func (s *Server) recordDeparture(ctx context.Context, leaver catalog.Replica) error {
	if s.Provenance == nil {
		return nil
	}
	return refused(s.Provenance.RecordDeparture(ctx, s.meta(ctx), leaver))
}

// revokeOpenTokens revokes the region's unused tokens after a replica was compromised, and says what
// is left to review. The replica could have created any of them, in any actor's name.
func (s *Server) revokeOpenTokens(ctx context.Context, leaver catalog.Replica) string {
	var errs []error
	for _, t := range s.tokens() {
		if t.Redeemed == nil && s.Now().Before(t.Expires) {
			_, err := s.propose(ctx, &state.RevokeToken{ID: t.ID})
			errs = append(errs, err)
		}
	}
	for _, o := range living(s.objects(), token.KindMachine) {
		if o.Version.Region == s.Self.Region {
			errs = append(errs, s.closeMachineToken(ctx, o))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Sprintf("%s could have created tokens, and not all were revoked (%v): see federator token list and federator svid token list", leaver.Name, err)
	}
	return fmt.Sprintf("the unused tokens of region %s were revoked; look for other changes made through %s in federator audit", s.Self.Region, leaver.Name)
}
