package keystore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
)

// sealedRing returns a gossip keyring of the given version, as a Raft secret of the given generation for one recipient.
func sealedRing(t *testing.T, generation, version uint64, to string) state.Secret {
	t.Helper()
	blob, err := SealKeyring(Keyring{Version: version, Keys: [][]byte{make([]byte, 32)}}, []string{to})
	if err != nil {
		t.Fatal(err)
	}
	return state.Secret{Name: SecretKeyring, Blob: blob, Recipients: []string{to}, Generation: generation}
}

const noCAFile = ""

// newTestStore returns a store that saves the region's CA in file.
func newTestStore(t *testing.T, file string) *Store {
	t.Helper()
	key, err := identity.NewSealKey()
	if err != nil {
		t.Fatal(err)
	}
	ring, err := gossip.NewKeyring(make([]byte, 32))
	if err != nil {
		t.Fatal(err)
	}
	return New(key, map[string]string{SecretIntermediate: file, SecretKeyring: filepath.Join(t.TempDir(), "ring")}, ring)
}

// A CA that cannot be written to disk is still usable, and a later Save writes it once the disk works.
func TestStoreRetriesFailedSave(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "full") // no file can be written there yet
	store := newTestStore(t, filepath.Join(dir, "sealed"))
	root, err := identity.NewRoot("test.example", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ca, err := FirstIntermediate(root, "us-west", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	first, err := ForRegion(ca, store.key.Recipient(), nil)
	if err != nil {
		t.Fatal(err)
	}
	sealed := first.Secrets[0]
	secrets := []state.Secret{{Name: sealed.Name, Blob: sealed.Blob, Recipients: sealed.Recipients, Generation: 1}}
	// Locked returns an error if the secret could not be decrypted.
	if err := errors.Join(store.Refresh(secrets), store.Locked(SecretIntermediate)); err != nil || !store.HoldsCA() {
		t.Fatalf("expected the CA to be usable although it could not be saved, found %v, %v", store.HoldsCA(), err)
	}
	if err := store.Save(); err == nil {
		t.Fatal("expected an error of the disk")
	}
	if err := errors.Join(os.Mkdir(dir, 0o700), store.Save()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(store.files[SecretIntermediate]); err != nil {
		t.Fatalf("expected the sealed authority on disk: %v", err)
	}
}

// The store receives generations 1, 2 and 1 of the gossip keyring, as when Raft replays its log. It must keep generation 2.
func TestRefreshIgnoresOlderGeneration(t *testing.T) {
	store := newTestStore(t, noCAFile)
	recipient := store.key.Recipient()
	ring := func(generation uint64) state.Secret {
		version := generation
		return sealedRing(t, generation, version, recipient)
	}
	old, current, future := ring(1), ring(2), ring(3)
	for _, s := range []state.Secret{old, current, old} {
		if err := store.Refresh([]state.Secret{s}); err != nil {
			t.Fatal(err)
		}
	}
	if ring, from := store.KeyringOf(); ring.Version != 2 || from != 2 {
		t.Fatalf("expected version 2 of generation 2, found %d of %d", ring.Version, from)
	}
	// SealFor accepts only the generation that the store has unsealed, which is 2.
	for _, s := range []struct {
		state.Secret
		wantSealed bool
	}{
		{Secret: old, wantSealed: false},
		{Secret: current, wantSealed: true},
		{Secret: future, wantSealed: false},
	} {
		blob, err := store.SealFor(s.Secret, []string{recipient})
		if err != nil || (blob != nil) != s.wantSealed {
			t.Errorf("generation %d: expected to seal it again: %v, found %v, %v", s.Generation, s.wantSealed, blob != nil, err)
		}
	}
}

// While Refresh is blocked on the disk, readers must already get the new keyring. The file is written when the disk recovers.
func TestStoreAnswersWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newTestStore(t, noCAFile)
		store.saving <- struct{}{} // as during a write that does not return
		const generation, version = 1, 7
		go func() { _ = store.Refresh([]state.Secret{sealedRing(t, generation, version, store.key.Recipient())}) }()
		synctest.Wait()
		// Locked returns an error if the secret could not be decrypted.
		if err := store.Locked(SecretKeyring); err != nil || store.Keyring().Version != version {
			t.Errorf("expected version 7 of the keyring, found %d, %v", store.Keyring().Version, err)
		}
		<-store.saving
		synctest.Wait()
		if _, err := os.Stat(store.files[SecretKeyring]); err != nil {
			t.Error(err)
		}
	})
}
