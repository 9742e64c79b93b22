package credentials

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
)

// Trust provides the current trust list; see [identity.Verifier].
type Trust interface {
	Signed() []byte
	Roots() []*x509.Certificate
}

// Rotations records each certificate before it is returned, so that rotations wait for its holder.
type Rotations interface {
	HandOutSVID(name string, chain [][]byte)
	HandOutOperator(name string, chain [][]byte)
	Bundle() [][]byte
}

// Service answers the operator's calls about credentials. The fields are documented on operator.Config.
type Service struct {
	*objectapi.Store
	Provenance *provenance.Tracker // may be nil
	Trust      Trust
	Rotations  Rotations
	Signer     func() (*identity.Intermediate, bool)
	Upstream   func(chain [][]byte) [][]byte // may be nil
	Stats      func() state.Stats
	// Alive reports whether a replica of the region answers.
	Alive  func(name string) bool
	Random io.Reader
}

// MayCreate refuses a caller whose own credential is tainted, which means that it stems from a CA key declared stolen.
func (s *Service) MayCreate(ctx context.Context) error {
	if s.Provenance == nil {
		return nil
	}
	if err := s.Provenance.CheckCreator(ctx); err != nil {
		return rpc.Error(codes.PermissionDenied, rpc.ReasonNotAllowed, err.Error())
	}
	return nil
}

// recordCreator notes that the caller creates or renews a credential, so that a later taint can revoke it.
func (s *Service) recordCreator(ctx context.Context, c provenance.Credential, renewed bool) error {
	if err := s.MayCreate(ctx); err != nil || s.Provenance == nil {
		return err
	}
	return apierror.Refused(s.Provenance.Record(ctx, s.Meta(ctx), c, renewed))
}

// grantFor returns the grant for a new certificate of an operator, and records the caller as its creator. The grant is a random
// ID in both the certificate and the role. A renewal keeps it. If the role changes, or was revoked, tainted or suspended, a new grant
// invalidates the operator's earlier certificates. So a grant has only ever one role, and a demotion is as final as a deletion.
func (s *Service) grantFor(ctx context.Context, key catalog.ObjectKey, wanted catalog.Role) (string, error) {
	if err := s.MayCreate(ctx); err != nil {
		return "", err
	}
	if err := s.Proposer.CatchUp(ctx); err != nil { // another replica may have just deleted the role
		return "", apierror.Refused(err)
	}
	var role catalog.Operator
	o := s.Find(key.Kind, key.Name)
	renewed := o != nil && json.Unmarshal(o.Spec, &role) == nil
	credential := provenance.Operator(key.Name)
	if renewed && (role.Role != wanted || s.Provenance.IsRevoked(o) || s.Provenance != nil && s.Provenance.Check(credential) != nil) {
		if err := s.revoke(ctx, o); err != nil {
			return "", err
		}
		renewed = false
	}
	if !renewed {
		role.Grant = rand.Text()
	}
	return role.Grant, s.recordCreator(ctx, credential, renewed)
}

// revoke permanently ends a role or a machine token, and deletes it.
func (s *Service) revoke(ctx context.Context, credential *catalog.Object) error {
	if s.Provenance != nil {
		if err := s.Provenance.Revoke(ctx, s.Meta(ctx), credential); err != nil {
			return apierror.Refused(err)
		}
	}
	_, err := s.Write(ctx, credential.ObjectKey, nil)
	if status.Code(err) == codes.NotFound { // the leader has seen the revocation, and was faster
		return nil
	}
	return err
}

// valid returns the roles or the machine tokens that are neither deleted nor revoked.
func (s *Service) valid(kind catalog.ObjectKind) []*catalog.Object {
	return slices.DeleteFunc(s.Living(kind), s.Provenance.IsRevoked)
}

// maxKept limits the credentials in one "federator ca keep".
const maxKept = 1000

// Keep makes the caller the creator of credentials, which ends their suspension, and lets them survive a taint of their first creator.
func (s *Service) Keep(ctx context.Context, r *pb.ChangeCARequest) (*pb.ChangeCAResponse, error) {
	names := r.GetCredentials()
	if len(names) == 0 || len(names) > maxKept || r.GetDryRun() || s.Provenance == nil {
		return nil, apierror.Invalid("expected 1 to %d credentials and no dry run, found %d", maxKept, len(names))
	}
	// The local user of a voter in the authority region may keep credentials even if that replica is tainted, because it has the root key
	// anyway. Otherwise nothing could be kept in a federation whose replicas are all tainted.
	caller, _ := rpc.PeerOf(ctx)
	_, isVoter := s.Signer() // only voters hold the region's CA
	holdsRoot := caller.Local != nil && isVoter && s.Self.Region == s.Known.Authority()
	if err := s.MayCreate(ctx); err != nil && !holdsRoot {
		return nil, err
	}
	warnings := map[string]string{}
	for _, name := range names {
		// Keeping a join token only ends its suspension, because a taint revokes all unused ones.
		c := provenance.Credential(name)
		_, isSuspended := errors.AsType[*provenance.Suspension](s.Provenance.Check(c))
		if strings.HasPrefix(name, string(provenance.Token(""))) && !isSuspended || !s.Provenance.Exists(c) {
			return nil, rpc.Error(codes.NotFound, "NOT_FOUND",
				fmt.Sprintf("%.300q does not exist, and nothing was changed; expected operator/NAME, machine/ID or replica/REGION/NAME, "+
					"or a name that federator check prints in this region",
					name))
		}
		var err error
		if warnings[name], err = s.Provenance.CheckKeep(c); err != nil {
			return nil, apierror.Unmet("REFUSED", "%v", err)
		}
	}
	answer := &pb.ChangeCAResponse{}
	for _, name := range names {
		if err := s.Provenance.Keep(ctx, s.Meta(ctx), provenance.Credential(name), holdsRoot); err != nil {
			return nil, apierror.Refused(err)
		}
		if _, err := s.Note(ctx, "ca-keep", name, "the caller counts as its creator"); err != nil {
			return nil, err
		}
		answer.Plan = append(answer.Plan, name+" now counts as created by "+s.Meta(ctx).Actor+warnings[name])
	}
	return answer, nil
}

// RevokeOpenTokens revokes the region's unused tokens after a replica was compromised, and says what
// is left to review. The replica could have created any of them, in any actor's name.
func (s *Service) RevokeOpenTokens(ctx context.Context, compromised catalog.Replica) string {
	var errs []error
	for _, t := range s.tokens() {
		if t.Redeemed == nil && s.Now().Before(t.Expires) {
			_, err := s.Propose(ctx, &state.RevokeToken{ID: t.ID})
			errs = append(errs, err)
		}
	}
	for _, o := range s.Living(token.KindMachine) {
		if o.Version.Region == s.Self.Region {
			errs = append(errs, s.closeMachineToken(ctx, o))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Sprintf("%s could have created tokens, and not all were revoked (%v): "+
			"see federator token list and federator svid token list", compromised.Name, err)
	}
	return fmt.Sprintf("the unused tokens of region %s were revoked; look for other changes made through %s in federator audit",
		s.Self.Region, compromised.Name)
}
