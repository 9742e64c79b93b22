package gossip

import (
	"errors"
	"slices"
	"testing"
)

// A packet that was encrypted before a rotation can be decrypted until the old key is removed. The primary key cannot be
// removed.
func TestKeyringRotates(t *testing.T) {
	old, next := []byte("0123456789abcdef"), []byte("fedcba9876543210")
	ring, err := NewKeyring(old)
	if err != nil {
		t.Fatal(err)
	}
	trustDomain := []byte("td")
	sealed := ring.seal(nil, []byte("hello"), trustDomain)
	id, err := ring.Install(next)
	if err != nil {
		t.Fatal(err)
	}
	if err := ring.Remove(KeyID(old)); !errors.Is(err, ErrPrimaryKey) {
		t.Errorf("removing the primary key: got %v, want ErrPrimaryKey", err)
	}
	if err := ring.Use(id); err != nil {
		t.Fatal(err)
	}
	if got := ring.List(); !slices.Equal(got, []string{id, KeyID(old)}) {
		t.Errorf("got the keys %v, want the new key and then the old one", got)
	}
	if plain, err := ring.open(sealed, trustDomain); err != nil || string(plain) != "hello" {
		t.Errorf("a packet of the old key: got %q, %v, want hello", plain, err)
	}
	if err := ring.Remove(KeyID(old)); err != nil {
		t.Fatal(err)
	}
	if _, err := ring.open(sealed, trustDomain); !errors.Is(err, errNoMatchingKey) {
		t.Errorf("a packet of a removed key: got %v, want errNoMatchingKey", err)
	}
	if err := ring.Use("nonsense"); !errors.Is(err, ErrUnknownKey) {
		t.Errorf("an unknown key: got %v, want ErrUnknownKey", err)
	}
}

func TestKeyringRefusesBadAndTooManyKeys(t *testing.T) {
	if _, err := NewKeyring([]byte("short")); err == nil {
		t.Error("a short key is accepted")
	}
	ring, _ := NewKeyring(make([]byte, 32))
	for i := range byte(20) {
		key := make([]byte, 32)
		key[0] = i
		if _, err := ring.Install(key); err != nil {
			if i < maxKeys {
				t.Errorf("key %d: got %v, want room for %d keys", i, err, maxKeys)
			}
			return
		}
	}
	t.Errorf("20 keys were installed, want a limit of %d", maxKeys)
}
