package superseded

import (
	"crypto/x509"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

var eastCA, southCA, otherKey = identity.KeyID{1}, identity.KeyID{2}, identity.KeyID{3}

// twoRegions is a trust in which east is the authority region.
func twoRegions() Trust {
	trust := Trust{Plan: &rotation.Plan{Authority: "east"}}
	trust.add("east", eastCA)
	trust.add("south", southCA)
	return trust
}

func (t *Trust) add(region string, ca identity.KeyID) {
	t.List.Intermediates = append(t.List.Intermediates, identity.ListedIntermediate{Region: region, Epoch: 1, KeyID: ca})
	t.Plan.Regions = append(t.Plan.Regions, rotation.KeyHistory{
		Level:  rotation.Intermediate,
		Region: region,
		Epoch:  1,
		Keys:   []rotation.Key{{ID: ca, Phase: rotation.Active}},
	})
}

// old is the list of a former authority region, and current that of the takeover. Compare returns what only old has decided.
// Both start with east (index 0, the authority region) and south (index 1).
func TestCompare(t *testing.T) {
	revoked := func(region string, key identity.KeyID) []identity.Revocation {
		return []identity.Revocation{{Region: region, KeyID: key}}
	}
	removal := identity.Revocation{Region: "south", KeyID: southCA, Reason: "region south was removed"}
	newCA := rotation.Key{ID: otherKey, Phase: rotation.Active, Since: time.Unix(1, 0)}
	for _, c := range []struct {
		name   string
		change func(old, current *Trust)
		want   Loss
	}{
		{"nothing was decided", func(_, _ *Trust) {}, Loss{}},
		{"a replica was revoked", func(old, _ *Trust) { old.List.Revoked = revoked("south", otherKey) },
			Loss{Revocations: revoked("south", otherKey), RevokedKeys: revoked("south", otherKey)}},
		{"both sides revoked it", func(old, current *Trust) {
			old.List.Revoked = revoked("south", otherKey)
			current.List.Revoked = revoked("south", otherKey)
			current.List.Revoked[0].At = time.Unix(1, 0)
		}, Loss{}},
		{"a region was removed", func(old, _ *Trust) {
			old.List.Revoked, old.List.Intermediates = revoked("south", southCA), old.List.Intermediates[:1]
		}, Loss{Revocations: revoked("south", southCA), Removed: []string{"south"}}},
		// east must stay, or no region could sign a trust list. So its revocation is not repeated (Overruled).
		{"the new authority region was removed", func(old, _ *Trust) {
			old.List.Revoked, old.List.Intermediates = revoked("east", eastCA), old.List.Intermediates[1:]
		}, Loss{Overruled: revoked("east", eastCA)}},
		{"a region was removed, and the other side has tainted its CA", func(old, current *Trust) {
			old.List.Revoked, old.List.Intermediates = []identity.Revocation{removal}, old.List.Intermediates[:1]
			current.List.Revoked, current.List.Intermediates[1].KeyID = revoked("south", southCA), otherKey
		}, Loss{Revocations: []identity.Revocation{removal}, Removed: []string{"south"}}},
		{"both sides removed it", func(old, current *Trust) {
			old.List.Revoked, old.List.Intermediates = []identity.Revocation{removal}, old.List.Intermediates[:1]
			current.List = old.List
		}, Loss{}},
		{"a taint has begun", func(old, _ *Trust) { old.Plan.Regions[1].Keys[0].Tainted = true }, Loss{Tainted: []string{"south"}}},
		{"a taint has replaced the CA", func(old, _ *Trust) {
			old.List.Revoked, old.List.Intermediates[1].KeyID = revoked("south", southCA), otherKey
			old.Plan.Regions[1].Keys = []rotation.Key{{ID: southCA, Phase: rotation.Removed, Tainted: true}, newCA}
		}, Loss{Revocations: revoked("south", southCA), Tainted: []string{"south"}, Rotated: map[string]rotation.Key{"south": newCA}}},
		// A plan forgets very old keys. An unknown CA counts as a rotation only if it is newer (Since) than the current one, as
		// newCA is.
		{"the list has a CA from long ago", func(old, _ *Trust) {
			old.List.Intermediates[1].KeyID, old.Plan.Regions[1].Keys[0].ID = otherKey, otherKey
		}, Loss{}},
		{"a region has joined", func(old, _ *Trust) { old.add("north", otherKey) }, Loss{
			Joined: []identity.ListedIntermediate{{Region: "north", Epoch: 1, KeyID: otherKey}},
			NewRegions: []rotation.Step{
				{
					Action: rotation.Adopt,
					Level:  rotation.Intermediate,
					Region: "north",
					Epoch:  1,
					Key:    rotation.Key{ID: otherKey, Phase: rotation.Active},
				},
			},
		}},
		{"the list has a region that was removed later", func(old, _ *Trust) { old.add("removed", otherKey) }, Loss{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			old, current := twoRegions(), twoRegions()
			c.change(&old, &current)
			got := Compare(old, current, func(region string, _ uint64) bool { return region == "removed" })
			if diff := cmp.Diff(c.want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("Compare (-want +got):\n%s", diff)
			}
		})
	}
}

// A peer offers list 7 with a revocation that the current list 100 lacks. The store keeps it as pending only if a trusted root
// signed it.
//
// After a takeover, the former authority region may have gone on revoking keys with the former root, behind a partition. Those
// revocations must not be lost, so that root counts unless it is tainted (stolen). In a rotation, one region signs with both roots
// in turn and carries every revocation over, so a list of the former root has nothing legitimate to add.
func TestStoreAcceptsOnlyListsOfTrustedRoots(t *testing.T) {
	// The store recognizes a takeover by the plan's version, which a takeover raises by TakeoverLead.
	const afterRotation = 5
	const afterTakeover = afterRotation + rotation.TakeoverLead
	newRoot := func() *identity.Root { return must.Get(identity.NewRootFor("test.example", time.Hour, time.Now())) }
	former, active, unknown := newRoot(), newRoot(), newRoot()
	sign := func(root *identity.Root, sequence uint64, revoked ...identity.Revocation) []byte {
		return must.Get(root.SignList(identity.List{
			TrustDomain: "test.example", Sequence: sequence, Roots: [][]byte{root.Certificate.Raw}, Revoked: revoked, IssuedAt: time.Now(),
		}))
	}
	for _, c := range []struct {
		name        string
		signer      *identity.Root
		planVersion uint64
		tainted     bool // whether the former root is tainted
		pending     int
	}{
		{name: "the former root after a takeover", signer: former, planVersion: afterTakeover, pending: 1},
		{name: "the active root", signer: active, planVersion: afterRotation, pending: 1},
		{name: "the former root after a rotation", signer: former, planVersion: afterRotation},
		{name: "a tainted root", signer: former, planVersion: afterTakeover, tainted: true},
		{name: "an unknown root", signer: unknown, planVersion: afterTakeover},
	} {
		t.Run(c.name, func(t *testing.T) {
			key := func(root *x509.Certificate, phase rotation.Phase, tainted bool) rotation.Key {
				return rotation.Key{ID: identity.CertKeyID(root), Certificate: root.Raw, Phase: phase, Tainted: tainted}
			}
			plan := &rotation.Plan{Version: c.planVersion}
			plan.Root.Keys = []rotation.Key{
				key(former.Certificate, rotation.Old, c.tainted),
				key(active.Certificate, rotation.Active, false),
			}
			verifier := identity.NewVerifier("test.example", active.Certificate)
			must.Get(verifier.Update(sign(active, 100)))
			path := filepath.Join(t.TempDir(), "superseded")
			open := func() *Store {
				return &Store{Path: path, Verifier: verifier, Plan: func() *rotation.Plan { return plan }}
			}

			revocation := identity.Revocation{Region: "south", KeyID: otherKey, At: time.Now()}
			if err := open().Offered(Signed{List: sign(c.signer, 7, revocation)}); err != nil {
				t.Fatal(err)
			}
			restarted := open()
			if err := restarted.Load(); err != nil {
				t.Fatal(err)
			}
			if got := len(must.Get(restarted.Review())); got != c.pending {
				t.Errorf("%d lists are pending after a restart, want %d", got, c.pending)
			}
			must.Get(verifier.Update(sign(active, 101, revocation)))
			if got := must.Get(restarted.Review()); len(got) != 0 {
				t.Errorf("still pending after the revocation was repeated: %v", got)
			}
		})
	}
}
