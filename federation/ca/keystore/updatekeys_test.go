package keystore

import (
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// oneSecret is a region that has only the update keys.
type oneSecret struct {
	secret   state.Secret
	replicas []*catalog.Replica
}

func (r *oneSecret) Secrets() []state.Secret      { return []state.Secret{r.secret} }
func (r *oneSecret) Replicas() []*catalog.Replica { return r.replicas }

func (r *oneSecret) store(blob []byte) {
	r.secret = state.Secret{Name: SecretUpdateKeys, Blob: blob, Generation: r.secret.Generation + 1}
}

// The TSIG keys of ACME clients are encrypted to each replica's own key. The replica that wrote them, one that joins later, and
// one that is restored from a backup must all be able to read them.
func TestUpdateKeysReachNewAndRestoredReplicas(t *testing.T) {
	region := &oneSecret{}
	join := func() UpdateKeys {
		key, err := identity.NewSealKey()
		must.OK(t, err)
		region.replicas = append(region.replicas, &catalog.Replica{Recipient: key.Recipient()})
		return UpdateKeys{Store: New(key, nil, nil), Region: region}
	}
	expectReadable := func(u UpdateKeys) {
		t.Helper()
		if content, generation, err := u.Open(); string(content) != "keys" || generation != region.secret.Generation || err != nil {
			t.Fatalf("expected the keys in their current generation, found %q of generation %d, and %v", content, generation, err)
		}
	}
	first := join()
	write, err := first.Seal([]byte("keys"), 0)
	must.OK(t, err)
	region.store(write.(*state.PutSecrets).Secrets[0].Blob)
	expectReadable(first)

	// A new replica can read the keys only after they are sealed again, to every replica and not just to the voters.
	second := join()
	if _, _, err := second.Open(); !errors.Is(err, identity.ErrNotRecipient) {
		t.Fatalf("a replica that cannot read the keys must not overwrite them, found %v", err)
	}
	everyone := []string{first.Store.key.Recipient(), second.Store.key.Recipient()}
	voters := everyone[:1]
	blob, err := first.Store.SealFor(region.secret, first.Store.Recipients(SecretUpdateKeys, voters, everyone))
	must.OK(t, err)
	region.store(blob)
	expectReadable(second)

	// The keys survive a backup and a restore. Only a store that holds a CA and a gossip key can export a backup.
	root, err := identity.NewRootFor("test.example", identity.RootTTL, time.Now())
	must.OK(t, err)
	second.Store.intermediate, err = FirstIntermediate(root, "west", time.Hour, time.Now())
	must.OK(t, err)
	second.Store.keyring.Keys = [][]byte{make([]byte, 32)}
	backup, err := second.Store.Export()
	must.OK(t, err)
	restored := join()
	secrets, err := backup.Secrets(second.Store.intermediate, restored.Store.key.Recipient())
	must.OK(t, err)
	region.store(secrets.Secrets[len(secrets.Secrets)-1].Blob) // the update keys come last
	expectReadable(restored)
}
