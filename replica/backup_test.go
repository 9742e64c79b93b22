package replica

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// A normal backup has the region's keys, encrypted to the recovery key, and passes. With the keys removed from its header, it
// fails.
func TestVerifyBackupRejectsABackupWithoutKeys(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		await.True(t, waitTimeout, "the CA", func() bool { return a.keystore.HoldsCA() && a.recoveryRecipient() != "" })
		backup, err := os.ReadFile(a.backup(t))
		if err != nil {
			t.Fatal(err)
		}
		if m, recipients, err := VerifyBackup(bytes.NewReader(backup), ""); err != nil || m.Region != "us-west" ||
			!slices.Equal(recipients, []string{a.recoveryRecipient()}) {
			t.Errorf("expected us-west and only the recovery recipient, found region %q, recipients %v, %v", m.Region, recipients, err)
		}

		// Release 0.5 wrote such a backup without --recipient.
		line, rest, _ := bytes.Cut(backup, []byte("\n"))
		var head backupHeader
		if err := json.Unmarshal(line, &head); err != nil {
			t.Fatal(err)
		}
		head.Keys, head.Recipients = nil, nil
		line, _ = json.Marshal(head)
		if _, _, err := VerifyBackup(bytes.NewReader(slices.Concat(line, []byte("\n"), rest)), ""); !errors.Is(err, errNoKeys) {
			t.Errorf("expected errNoKeys, found %v", err)
		}
	})
}

// Restore takes the region and the cluster from the backup if the operator passes neither.
func TestRestoreNeedsOnlyTheBackupAndTheKey(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		key, recipient, err := NewRecoveryKey()
		if err != nil {
			t.Fatal(err)
		}
		p := newPlace(t, "us-west", "a")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example", RecoveryRecipient: recipient}); err != nil {
			t.Fatal(err)
		}
		a := start(t, p, noServices)
		await.True(t, waitTimeout, "the region's state", func() bool { return a.authority.HoldsRoot() && len(a.members.Of("us-west")) > 0 })
		backup, err := os.Open(a.backup(t))
		if err != nil {
			t.Fatal(err)
		}
		defer backup.Close()
		bare := newPlace(t, "us-west", "b")
		bare.Region, bare.Cluster = "", ""
		if got, err := Restore(RestoreOptions{Place: bare, Archive: backup, Key: key}); err != nil || got.Cluster != p.Cluster {
			t.Errorf("expected a replica of cluster %s, found %q, %v", p.Cluster, got.Cluster, err)
		}
	})
}

// Objects can have credentials, such as the value of a header that a route sets.
func TestBackupShowsNoObjectWithoutAKey(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		await.True(t, waitTimeout, "the CA", func() bool { return a.keystore.HoldsCA() && a.recoveryRecipient() != "" })
		const credential = "made-up-credential"
		key := catalog.ObjectKey{Kind: "example", Name: "a"}
		must.OK(t, a.region.Write(t.Context(), &state.PutObject{ObjectKey: key, Spec: []byte(`{"value":"` + credential + `"}`)}))
		reader, stranger := must.Get(identity.NewSealKey()), must.Get(identity.NewSealKey())
		backup := must.Get(os.ReadFile(a.backup(t, reader.Recipient())))
		_, rest, _ := bytes.Cut(backup, []byte("\n"))
		if _, _, err := state.ReadBackup(bytes.NewReader(rest)); err == nil || bytes.Contains(backup, []byte(credential)) {
			t.Fatal("the state can be read without a key")
		}
		verify := func(file []byte, key string) error {
			_, _, err := VerifyBackup(bytes.NewReader(file), key)
			return err
		}
		must.OK(t, errors.Join(verify(backup, ""), verify(backup, reader.Secret())))
		damaged := slices.Clone(backup)
		damaged[len(damaged)-100]++
		for what, err := range map[string]error{
			"another key":     verify(backup, stranger.Secret()),
			"a changed byte":  verify(damaged, ""),
			"a shortened one": verify(backup[:len(backup)-1], ""),
		} {
			if err == nil {
				t.Errorf("%s: expected an error", what)
			}
		}
	})
}

func TestBackupWithADamagedHeaderIsRefused(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		await.True(t, waitTimeout, "the CA", func() bool { return a.keystore.HoldsCA() && a.recoveryRecipient() != "" })
		key, place := must.Get(identity.NewSealKey()), newPlace(t, "us-west", "b")
		backup := must.Get(os.ReadFile(a.backup(t, key.Recipient())))
		line, rest, _ := bytes.Cut(backup, []byte("\n"))
		for i := range len(line) + 1 {
			damaged := slices.Clone(backup)
			damaged[i] ^= 1 << (i % 8)
			_, _, verifyErr := VerifyBackup(bytes.NewReader(damaged), "")
			_, openErr := OpenBackup(bytes.NewReader(damaged), key.Secret())
			_, restoreErr := Restore(RestoreOptions{Place: place, Archive: bytes.NewReader(damaged), Key: key.Secret()})
			for _, err := range []error{verifyErr, openErr, restoreErr} {
				if err == nil || !strings.Contains(err.Error(), "the backup is damaged") {
					t.Fatalf("byte %d of %d: expected that the backup is damaged, found %v", i, len(line), err)
				}
			}
		}

		// Release 0.8 reads and writes the header as plain JSON, without the checksum.
		var head backupHeader
		must.OK(t, json.Unmarshal(line, &head))
		_, _, err := VerifyBackup(bytes.NewReader(slices.Concat(must.Get(json.Marshal(head)), []byte("\n"), rest)), key.Secret())
		must.OK(t, err)
	})
}
