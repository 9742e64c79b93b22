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

func sealedRing(t *testing.T, generation, version uint64, to string) state.Secret {
	t.Helper()
	blob, err := SealKeyring(Keyring{Version: version, Keys: [][]byte{make([]byte, 32)}}, []string{to})
	if err != nil {
		t.Fatal(err)
	}
	return state.Secret{Name: SecretKeyring, Blob: blob, Recipients: []string{to}, Generation: generation}
}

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

func TestStoreRetriesFailedSave(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "full") // no file can be written there yet
	v := newTestStore(t, filepath.Join(dir, "sealed"))
	root, err := identity.NewRoot("test.example", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	ca, err := FirstIntermediate(root, "us-west", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	first, err := ForRegion(ca, v.key.Recipient(), nil)
	if err != nil {
		t.Fatal(err)
	}
	sealed := first.Secrets[0]
	secrets := []state.Secret{{Name: sealed.Name, Blob: sealed.Blob, Recipients: sealed.Recipients, Generation: 1}}
	if err := errors.Join(v.Refresh(secrets), v.Locked(SecretIntermediate)); err != nil || !v.HoldsCA() {
		t.Fatalf("expected that the authority opens whatever the disk says, found %v, %v", v.HoldsCA(), err)
	}
	if err := v.Save(); err == nil {
		t.Fatal("expected an error of the disk")
	}
	if err := errors.Join(os.Mkdir(dir, 0o700), v.Save()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(v.files[SecretIntermediate]); err != nil {
		t.Fatalf("expected the sealed authority on disk: %v", err)
	}
}

func TestRefreshIgnoresOlderGeneration(t *testing.T) {
	v := newTestStore(t, "")
	me := v.key.Recipient()
	old, now := sealedRing(t, 1, 1, me), sealedRing(t, 2, 2, me)
	for _, s := range []state.Secret{old, now, old} {
		if err := v.Refresh([]state.Secret{s}); err != nil {
			t.Fatal(err)
		}
	}
	if ring, from := v.KeyringOf(); ring.Version != 2 || from != 2 {
		t.Fatalf("expected version 2 of generation 2, found %d of %d", ring.Version, from)
	}
	for _, s := range []struct {
		state.Secret
		open bool
	}{{old, false}, {now, true}, {sealedRing(t, 3, 3, me), false}} {
		blob, err := v.SealFor(s.Secret, []string{me})
		if err != nil || (blob != nil) != s.open {
			t.Errorf("generation %d: expected to seal it again: %v, found %v, %v", s.Generation, s.open, blob != nil, err)
		}
	}
}

func TestStoreAnswersWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newTestStore(t, "")
		v.saving <- struct{}{} // as during a write that does not return
		go func() { _ = v.Refresh([]state.Secret{sealedRing(t, 1, 7, v.key.Recipient())}) }()
		synctest.Wait()
		if err := v.Locked(SecretKeyring); err != nil || v.Keyring().Version != 7 {
			t.Errorf("expected version 7 of the keyring, found %d, %v", v.Keyring().Version, err)
		}
		<-v.saving
		synctest.Wait()
		if _, err := os.Stat(v.files[SecretKeyring]); err != nil {
			t.Error(err)
		}
	})
}
