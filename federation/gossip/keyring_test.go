package gossip

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/federator/federator/test/support/must"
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
	must.OK(t, ring.Replace(next, old))
	if got := ring.List(); !slices.Equal(got, []string{KeyID(next), KeyID(old)}) {
		t.Errorf("got the keys %v, want the new key and then the old one", got)
	}
	if plain, err := ring.open(sealed, trustDomain); err != nil || string(plain) != "hello" {
		t.Errorf("a packet of the old key: got %q, %v, want hello", plain, err)
	}
	must.OK(t, ring.Replace(next))
	if _, err := ring.open(sealed, trustDomain); !errors.Is(err, errNoMatchingKey) {
		t.Errorf("a packet of a removed key: got %v, want errNoMatchingKey", err)
	}
}

func TestKeyringRefusesBadAndTooManyKeys(t *testing.T) {
	if _, err := NewKeyring([]byte("short")); err == nil {
		t.Error("a short key is accepted")
	}
	var keys [][]byte
	for i := range byte(maxKeys + 1) {
		keys = append(keys, bytes.Repeat([]byte{i}, 32))
	}
	if _, err := NewKeyring(keys[0], keys[1:maxKeys]...); err != nil {
		t.Errorf("got %v, want room for %d keys", err, maxKeys)
	}
	if _, err := NewKeyring(keys[0], keys[1:]...); err == nil {
		t.Errorf("%d keys were installed, want a limit of %d", len(keys), maxKeys)
	}
}
