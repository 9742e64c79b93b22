package replica

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
)

// backupHead returns the first line of the file that "federator backup" writes: a [backupHeader] with the region's keys,
// encrypted to the recovery key and to recipients, the age public keys from --recipient. If the keys cannot be included, that
// is an error only if recipients were passed. Otherwise the header records the reason.
func (r *Replica) backupHead(recipients []string) ([]byte, error) {
	head := backupHeader{
		Format: backupFormat, TrustDomain: r.info.TrustDomain, Authority: r.members.Authority(),
		Region: r.info.Replica.Region, Network: r.info.Replica.Network,
		Taken:     time.Now().UTC().Round(0),
		TrustList: r.certs.AgreedTrust(), Lineage: r.verifier.SignedLineage(), Seeds: r.members.All(),
	}
	var err error
	if len(recipients) == 0 && !r.keystore.HoldsCA() {
		head.Keys, head.Recipients, err = r.keysFromVoter()
	} else {
		head.Keys, head.Recipients, err = r.sealKeys(recipients)
	}
	if err != nil && len(recipients) > 0 {
		return nil, err
	}
	if err != nil {
		head.WhyNoKeys = err.Error()
	}
	return head.line()
}

var errNoRecoveryRecipient = errors.New("this replica does not know the recovery key's recipient, " +
	"because the authority region has not been reachable since its upgrade from release 0.5 or earlier")

// recoveryRecipient returns the public half of the recovery key, or "" if it is unknown. The authority region stores it
// with the root CA, and the other regions read it from the signed rotation plan.
func (r *Replica) recoveryRecipient() string {
	root, _, _ := r.keystore.CA(keystore.SecretRoot)
	return cmp.Or(root.Recovery, r.certs.Plan().Recovery)
}

// sealKeys encrypts the region's keys to the recovery key and to the extra recipients. It returns all recipients used.
func (r *Replica) sealKeys(extra []string) (sealed []byte, recipients []string, err error) {
	recipients = extra
	if recovery := r.recoveryRecipient(); recovery != "" && !slices.Contains(extra, recovery) {
		recipients = append([]string{recovery}, extra...)
	}
	if len(recipients) == 0 {
		return nil, nil, errNoRecoveryRecipient
	}
	keys, err := r.keystore.Export()
	if err != nil {
		return nil, nil, err
	}
	sealed, err = keys.Seal(recipients)
	return sealed, recipients, err
}

// keysFromVoter asks a Raft voter to run sealKeys. A standby (non-voter) must do so, because it does not hold the region's CA.
func (r *Replica) keysFromVoter() (sealed []byte, recipients []string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	answer, err := membership.Ask(ctx, r.peers, r.members.Siblings(), 2*time.Second,
		func(ctx context.Context, c *grpc.ClientConn) (*regionpb.SealKeysResponse, error) {
			return regionpb.NewRecoveryClient(c).SealKeys(ctx, &regionpb.SealKeysRequest{})
		})
	if err != nil {
		return nil, nil, fmt.Errorf("this replica is a standby, and no voter has sent the region's keys: %w", err)
	}
	return answer.GetSealedKeys(), []string{answer.GetRecoveryRecipient()}, nil
}

// recoveryServer serves the public recovery key, the encrypted keys for a backup that a standby writes, and "region locate".
type recoveryServer struct {
	regionpb.UnimplementedRecoveryServer
	r *Replica
}

func (s *recoveryServer) feature() feature.Feature {
	return feature.Feature{Register: func(r grpc.ServiceRegistrar) { regionpb.RegisterRecoveryServer(r, s) }}
}

// GetRecipient returns the public half of the recovery key.
func (s *recoveryServer) GetRecipient(context.Context, *regionpb.GetRecipientRequest) (*regionpb.GetRecipientResponse, error) {
	recipient := s.r.recoveryRecipient()
	if recipient == "" {
		return nil, status.Errorf(codes.FailedPrecondition, "%v; pass --key-file with the recovery key instead", errNoRecoveryRecipient)
	}
	return &regionpb.GetRecipientResponse{RecoveryRecipient: recipient}, nil
}

// SealKeys encrypts the region's keys to the recovery key. The caller cannot name a recipient, so it cannot read them.
func (s *recoveryServer) SealKeys(ctx context.Context, _ *regionpb.SealKeysRequest) (*regionpb.SealKeysResponse, error) {
	if caller, _ := rpc.PeerID(ctx); !s.r.region.Registered(caller.Name) {
		return nil, s.r.region.NotRegistered(caller.Name)
	}
	sealed, recipients, err := s.r.sealKeys(nil)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &regionpb.SealKeysResponse{SealedKeys: sealed, RecoveryRecipient: recipients[0]}, nil
}

// Locate introduces a restored replica to a region that its backup lacks. One of the two must be the authority region, because only
// that can register a region, issue an epoch or certify an old CA again. All other regions then learn the addresses from it.
func (s *recoveryServer) Locate(ctx context.Context, req *regionpb.LocateRequest) (*regionpb.LocateResponse, error) {
	if err := addresses.ValidateHostPort("peer address", req.GetAddress()); err != nil {
		return nil, apierror.Invalid("%v", err)
	}
	found, err := s.r.certs.Meet(ctx, catalog.Replica{PeerAddress: req.GetAddress()})
	plan := s.r.certs.Plan() // as the other replica has brought it
	ca, hasCA := s.r.keystore.Signer()
	switch self, authority := s.r.info.Replica.Region, plan.Authority; {
	case err != nil:
		return nil, apierror.Unmet("NO_REPLICA", "no replica of this federation answers at %s: %v", req.GetAddress(), err)
	case found.Region == self:
		return nil, apierror.Invalid("%s is replica %s of this region; pass the peer address of a replica of another region", req.GetAddress(), found.Name)
	case s.r.certs.IsRevoked() || hasCA && plan.IsTainted(ca.KeyID()):
		return nil, apierror.Unmet("REVOKED", "found region %s, but it rejects this replica, whose CA was revoked after the backup; see federator check", found.Region)
	case authority != self && authority != found.Region:
		return nil, apierror.Unmet("AUTHORITY", "found region %s, but this region also needs the authority region %s; pass the peer address "+
			"of one of its replicas. Only if it is permanently lost, run federator ca takeover --key-file RECOVERY-KEY", found.Region, authority)
	}
	return &regionpb.LocateResponse{Region: found.Region, Replica: found.Name}, nil
}

// VerifyBackup reads a whole backup, and returns an error if it cannot be restored on a new machine. It changes nothing.
// With the private key of a recipient it also decrypts and checks the region's state and keys. The recipients are unknown for a
// backup of release 0.5 or earlier.
func VerifyBackup(backup io.Reader, key string) (m state.Manifest, recipients []string, err error) {
	archive := bufio.NewReaderSize(backup, 64<<10)
	head, err := readBackupHeader(archive)
	if err != nil {
		return m, nil, err
	}
	if m, err = head.verifyState(archive, key); err != nil {
		return m, nil, err
	}
	if m.Region != head.Region || m.TrustDomain != head.TrustDomain {
		return m, nil, fmt.Errorf("the backup is damaged: its header names region %s of %s, and its state region %s of %s",
			head.Region, head.TrustDomain, m.Region, m.TrustDomain)
	}
	if _, err := identity.ReadList(head.TrustList); err != nil {
		return m, nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	if len(head.Lineage) > 0 {
		if _, err := identity.ReadLineage(head.Lineage); err != nil {
			return m, nil, fmt.Errorf("the backup is damaged: %w", err)
		}
	}
	switch {
	case len(head.Keys) == 0:
		err = errNoKeys
	case key != "":
		_, _, err = head.openKeys(key)
	}
	return m, head.Recipients, err
}

// verifyState reads the state that follows the header. Without a key it checks only the checksum of an encrypted state, and
// returns what the header says.
func (h *backupHeader) verifyState(archive io.Reader, key string) (state.Manifest, error) {
	if h.Format != plainBackupFormat && key == "" {
		_, err := readSealedState(archive)
		return state.Manifest{TrustDomain: h.TrustDomain, Region: h.Region, Taken: h.Taken}, err
	}
	plain, err := h.openState(archive, key)
	if err != nil {
		return state.Manifest{}, err
	}
	m, _, err := state.ReadBackup(plain)
	return m, err
}

var errNoKeys = errors.New("the backup holds no keys, so it can only be restored into a data directory that kept its replica.json and identity; " +
	"release 0.5 and earlier included the keys only with --recipient")

// openKeys decrypts the keys of a backup with the private key of a recipient.
func (h *backupHeader) openKeys(secret string) (keys keystore.Backup, ca *identity.Intermediate, err error) {
	key, err := identity.ParseSealKey(secret)
	if err != nil {
		return keys, nil, fmt.Errorf("the key of the backup: %w", err)
	}
	keys, err = keystore.OpenBackup(h.Keys, key)
	if errors.Is(err, identity.ErrNotRecipient) {
		return keys, nil, fmt.Errorf("the keys of the backup are %w, whose recipient is %s; pass the recovery key, or the key of a --recipient of the backup",
			identity.ErrNotRecipient, key.Recipient())
	}
	if err != nil {
		return keys, nil, fmt.Errorf("the keys of the backup: %w", err)
	}
	ca, err = identity.OpenIntermediate(keys.Intermediate.Certificate, keys.Intermediate.Root, keys.Intermediate.Key)
	return keys, ca, err
}

// onlyCluster returns the cluster of the backup's replicas, if they all had the same one.
func (h *backupHeader) onlyCluster() (string, error) {
	var clusters []string
	for _, r := range h.Seeds {
		if r.Region == h.Region && !slices.Contains(clusters, r.Cluster) {
			clusters = append(clusters, r.Cluster)
		}
	}
	if len(clusters) != 1 {
		slices.Sort(clusters)
		return "", fmt.Errorf("pass --cluster with the cluster of this replica; region %s had replicas in: %s", h.Region, strings.Join(clusters, ", "))
	}
	return clusters[0], nil
}
