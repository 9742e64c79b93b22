package rotator

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
)

// KeepKeyring copies the authority region's gossip keys. In the authority region, it advances a rotation when
// every region has the current keyring.
func (r *Rotator) KeepKeyring(ctx context.Context) error {
	local, generation := r.Keystore.KeyringOf()
	if local.Version == 0 {
		return nil // not unsealed yet
	}
	if r.Members.Authority() != r.Members.Self.Region {
		return r.followKeyring(ctx, r.Members.Authority(), local, generation)
	}
	w := r.world(r.Certs.Plan(), r.Certs.Clock.Now())
	for _, m := range w.Members { // After a restore or a takeover, another region may have a newer keyring than the authority.
		hasNewer := func(a rotation.Ack) bool { return a.Keyring > local.Version }
		if m.Name != r.Members.Self.Region && m.Report != nil && slices.ContainsFunc(m.Report.Acks, hasNewer) {
			return r.followKeyring(ctx, m.Name, local, generation)
		}
	}
	if local.Stage == keystore.Settled {
		return nil
	}
	// Describe the stage as a history of two keys, so that rotation.Advance can decide as it does for CAs.
	history := &rotation.KeyHistory{Level: rotation.Gossip, Without: local.Without, Keys: []rotation.Key{{Phase: rotation.Old}, {Phase: rotation.Active}}}
	if local.Stage == keystore.Installing {
		history.Keys = []rotation.Key{{Phase: rotation.Active}, {Phase: rotation.Published}}
	}
	step, waits := rotation.Advance(history, newKeyringBlockers(w.Members, history, local.Version))
	r.mu.Lock()
	r.gossipWaits = waits
	r.mu.Unlock()
	if step == nil {
		return nil
	}
	return r.PutKeyring(ctx, local.Next(), generation)
}

// keyringBlockers is the [rotation.Blockers] of the gossip key. Unaware delays the use of the new key, and Relying the removal
// of the old one. Both wait for the regions that lack the keyring.
type keyringBlockers []rotation.Wait

func (l keyringBlockers) Unaware(*rotation.KeyHistory, *rotation.Key) []rotation.Wait { return l }
func (l keyringBlockers) Relying(*rotation.KeyHistory, *rotation.Key) []rotation.Wait { return l }

func newKeyringBlockers(members []rotation.Member, history *rotation.KeyHistory, version uint64) (waits keyringBlockers) {
	for _, m := range members {
		waits = append(waits, m.Lagging(history, func(a rotation.Ack) bool { return a.Keyring < version })...)
	}
	for i := range waits {
		waits[i].Level = rotation.Gossip
	}
	return waits
}

// followKeyring adopts another region's keyring if it is newer.
//
// A takeover during a partition lets both sides write keyrings. At equal versions, the current authority region's wins. If
// the other side has a higher version, the authority must adopt it, because regions never go back to a lower version. Regions
// that the authority meant to lock out may know the adopted keys, so it starts another rotation.
func (r *Rotator) followKeyring(ctx context.Context, region string, local keystore.Keyring, generation uint64) error {
	answer, err := r.askKeyring(ctx, region)
	if err != nil || answer.GetVersion() < local.Version {
		return nil //nolint:nilerr // an unreachable authority is reported as its region's state
	}
	ring, err := keystore.OpenKeyring(answer.GetSealedKeyring(), r.Seal)
	if err != nil {
		return fmt.Errorf("gossip keys of region %s: %w", region, err)
	}
	isAuthority := r.Members.Authority() == r.Members.Self.Region
	switch {
	case ring.Version == local.Version && (isAuthority || reflect.DeepEqual(ring, local)):
		return nil
	case isAuthority && !slices.ContainsFunc(ring.Keys, func(key []byte) bool { return bytes.Equal(key, local.Keys[0]) }):
		// The keyring lacks the authority's primary key, so the other side of a partition wrote it. Adopt it, and rotate at once.
		ring = keystore.Keyring{Version: ring.Version + 1, Stage: keystore.Installing, Without: ring.Without, Keys: append(ring.Keys, newGossipKey())}
	}
	return r.PutKeyring(ctx, ring, generation)
}

func newGossipKey() []byte {
	key := make([]byte, 32)
	rand.Read(key) // never fails: crypto/rand crashes the program instead
	return key
}

// askKeyring has a region seal the keyring that it holds to this replica.
func (r *Rotator) askKeyring(ctx context.Context, region string) (*pb.GetKeyringResponse, error) {
	me := r.Members.Self.Recipient
	return membership.Ask(ctx, r.Peers, r.Members.Of(region), time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.GetKeyringResponse, error) {
		return pb.NewFederationClient(c).GetKeyring(ctx, &pb.GetKeyringRequest{Recipients: []string{me}})
	})
}

// LaggingRegions returns the regions that do not have the keyring yet. It asks them concurrently, so a dead replica
// delays only its own region, by a second.
func (r *Rotator) LaggingRegions(ctx context.Context, local keystore.Keyring) []string {
	var mu sync.Mutex
	var asked sync.WaitGroup
	lag := map[string]bool{}
	for _, region := range r.Members.Others() {
		if slices.Contains(local.Without, region) {
			continue
		}
		asked.Go(func() {
			answer, err := r.askKeyring(ctx, region)
			if err != nil || answer.GetVersion() < local.Version {
				mu.Lock()
				defer mu.Unlock()
				lag[region] = true
			}
		})
	}
	asked.Wait()
	return slices.Sorted(maps.Keys(lag))
}

// PutKeyring seals a keyring to every replica of the region and writes it. The write replaces the generation
// that the keyring is based on.
func (r *Rotator) PutKeyring(ctx context.Context, ring keystore.Keyring, expect uint64) error {
	var recipients []string
	for _, replica := range r.Region.Replicas() {
		recipients = append(recipients, replica.Recipient)
	}
	blob, err := keystore.SealKeyring(ring, recipients)
	if err != nil {
		return err
	}
	return r.Region.Write(ctx, &state.PutSecrets{Secrets: []state.SecretWrite{
		{Name: keystore.SecretKeyring, Blob: blob, Recipients: recipients, Expect: expect},
	}})
}

// RotateKeyring starts a rotation of the gossip key, or lets a running rotation skip some regions.
func (r *Rotator) RotateKeyring(ctx context.Context, without []string) error {
	if r.Members.Authority() != r.Members.Self.Region {
		return fmt.Errorf("the gossip key is rotated from the authority region: run this on a replica of %s", r.Members.Authority())
	}
	local, generation := r.Keystore.KeyringOf()
	switch {
	case local.Version == 0:
		return errors.New("this replica has not unsealed the gossip keys yet; try again in a few seconds, or on another replica")
	case local.Stage != keystore.Settled: // a rotation is running
		local.Version++
		local.Without = without
		return r.PutKeyring(ctx, local, generation)
	}
	return r.PutKeyring(ctx, keystore.Keyring{
		Version: local.Version + 1,
		Stage:   keystore.Installing,
		Without: without,
		Keys:    append(slices.Clone(local.Keys), newGossipKey()),
	}, generation)
}

// KeyringStatus returns the keyring's version, its keys, the primary first, and what a rotation waits for.
func (r *Rotator) KeyringStatus(ctx context.Context) (version uint64, keys [][]byte, waitingFor []string) {
	local := r.Keystore.Keyring()
	if local.Stage != keystore.Settled && r.Members.Authority() == r.Members.Self.Region {
		waitingFor = r.LaggingRegions(ctx, local)
	}
	for _, w := range r.progress.Load().GetWaits() {
		if local.Stage != keystore.Settled && w.GetLevel() == string(rotation.Gossip) {
			waitingFor = append(waitingFor, w.GetRegion())
		}
	}
	return local.Version, local.Keys, slices.Compact(slices.Sorted(slices.Values(waitingFor)))
}

// SealFor seals the gossip keys to replicas of another region.
func (r *Rotator) SealFor(req *pb.GetKeyringRequest) (*pb.GetKeyringResponse, error) {
	ring := r.Keystore.Keyring()
	if ring.Version == 0 {
		return nil, status.Error(codes.Unavailable, "this replica has not unsealed the gossip keys yet; try another replica")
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
