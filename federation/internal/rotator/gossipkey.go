package rotation

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/internal/keystore"
	"github.com/federator/federator/federation/internal/membership"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/pb"
)

// keyringGrace is how long after a region's Raft has a keyring all of its
// replicas have unsealed it.
const keyringGrace = 5 * time.Second

// KeepKeyring follows the authority region's gossip keys, or, in the authority
// region, takes a rotation to its next stage when every region has the present one.
func (r *Rotation) KeepKeyring(ctx context.Context) error {
	own, generation := r.Keystore.KeyringOf()
	if own.Version == 0 {
		return nil // not unsealed yet
	}
	if r.Members.Authority != r.Members.Self.Region {
		return r.followKeyring(ctx, own, generation)
	}
	if own.Stage == keystore.Settled {
		return nil
	}
	if waiting := r.Laggards(ctx, own); len(waiting) > 0 {
		return fmt.Errorf("regions %v do not hold version %d of the gossip keys yet; to go on without one: federator keyring rotate --without REGION", waiting, own.Version)
	}
	if !r.spread.since(own.Version, time.Now(), keyringGrace) {
		return nil
	}
	return r.PutKeyring(ctx, own.Next(), generation)
}

// spreadKeyring notes since when every region has held a version of the keyring.
type spreadKeyring struct {
	version uint64
	at      time.Time
}

// since reports whether the version was first seen everywhere that long ago.
func (s *spreadKeyring) since(version uint64, now time.Time, grace time.Duration) bool {
	if s.version != version {
		*s = spreadKeyring{version, now}
	}
	return now.Sub(s.at) >= grace
}

// followKeyring takes over a newer keyring of the authority region.
func (r *Rotation) followKeyring(ctx context.Context, own keystore.Keyring, generation uint64) error {
	answer, err := r.askKeyring(ctx, r.Members.Authority)
	if err != nil || answer.GetVersion() <= own.Version {
		return nil //nolint:nilerr // an unreachable authority is reported as its region's state
	}
	ring, err := keystore.OpenKeyring(answer.GetSealedKeyring(), r.Seal)
	if err != nil {
		return fmt.Errorf("gossip keys of the authority region: %w", err)
	}
	return r.PutKeyring(ctx, ring, generation)
}

// askKeyring has a region seal the keyring that it holds to this replica.
func (r *Rotation) askKeyring(ctx context.Context, region string) (*pb.GetKeyringResponse, error) {
	me := r.Members.Self.Recipient
	return membership.Ask(ctx, r.Peers, r.Members.Of(region), time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.GetKeyringResponse, error) {
		return pb.NewFederationClient(c).GetKeyring(ctx, &pb.GetKeyringRequest{Recipients: []string{me}})
	})
}

// Laggards are the regions that do not hold the keyring yet. All are asked at
// once: a dead replica costs its region a second, and the others nothing.
func (r *Rotation) Laggards(ctx context.Context, own keystore.Keyring) []string {
	var mu sync.Mutex
	var asked sync.WaitGroup
	lag := map[string]bool{}
	for _, region := range r.Members.Others() {
		if slices.Contains(own.Without, region) {
			continue
		}
		asked.Go(func() {
			answer, err := r.askKeyring(ctx, region)
			if err != nil || answer.GetVersion() < own.Version {
				mu.Lock()
				defer mu.Unlock()
				lag[region] = true
			}
		})
	}
	asked.Wait()
	return slices.Sorted(maps.Keys(lag))
}

// PutKeyring seals a keyring to every replica of the region and writes it, in
// place of the generation that it was made from.
func (r *Rotation) PutKeyring(ctx context.Context, ring keystore.Keyring, expect uint64) error {
	var recipients []string
	for _, replica := range r.Region.Replicas() {
		recipients = append(recipients, replica.Recipient)
	}
	blob, err := keystore.SealKeyring(ring, recipients)
	if err != nil {
		return err
	}
	_, err = r.Region.Propose(ctx, r.Region.Meta(), &state.PutSecrets{Secrets: []state.SecretWrite{
		{Name: keystore.SecretKeyring, Blob: blob, Recipients: recipients, Expect: expect},
	}})
	return err
}

// RotateKeyring begins a rotation of the gossip key, or lets one that is under
// way go on without some regions.
func (r *Rotation) RotateKeyring(ctx context.Context, without []string) error {
	if r.Members.Authority != r.Members.Self.Region {
		return fmt.Errorf("the gossip key is rotated from the authority region: run this on a replica of %s", r.Members.Authority)
	}
	own, generation := r.Keystore.KeyringOf()
	switch {
	case own.Version == 0:
		return errors.New("this replica has not unsealed the gossip keys yet; try again in a few seconds, or on another replica")
	case own.Stage != keystore.Settled:
		own.Version++
		own.Without = without
		return r.PutKeyring(ctx, own, generation)
	}
	key := make([]byte, 32)
	rand.Read(key) // never fails: crypto/rand crashes the program instead
	return r.PutKeyring(ctx, keystore.Keyring{Version: own.Version + 1, Stage: keystore.Installing, Without: without, Keys: append(slices.Clone(own.Keys), key)}, generation)
}

// KeyringStatus returns the keyring's version, its keys, the primary first, and
// what a rotation waits for.
func (r *Rotation) KeyringStatus(ctx context.Context) (version uint64, keys [][]byte, waitingFor []string) {
	own := r.Keystore.Keyring()
	if own.Stage != keystore.Settled && r.Members.Authority == r.Members.Self.Region {
		waitingFor = r.Laggards(ctx, own)
	}
	return own.Version, own.Keys, waitingFor
}

// SealFor seals the gossip keys to replicas of another region.
func (r *Rotation) SealFor(req *pb.GetKeyringRequest) (*pb.GetKeyringResponse, error) {
	ring := r.Keystore.Keyring()
	if ring.Version == 0 {
		return nil, status.Error(codes.Unavailable, "this replica has not unsealed the gossip keys yet; ask another")
	}
	if n := len(req.GetRecipients()); n == 0 || n > 64 {
		return nil, status.Errorf(codes.InvalidArgument, "expected 1 to 64 recipients, found %d", n)
	}
	blob, err := keystore.SealKeyring(ring, req.GetRecipients())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &pb.GetKeyringResponse{SealedKeyring: blob, Version: ring.Version}, nil
}
