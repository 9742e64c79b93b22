package identity

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
)

// The signed bytes of a trust list must not depend on the order of its entries, or on the time zone of its date.
func TestSignListIsCanonical(t *testing.T) {
	w := newWorld(t, start)
	l := w.list
	l.Revoked = []Revocation{{Region: "b", At: start}, {Region: "a", At: start}}
	reordered := l
	reordered.Revoked = slices.Clone(l.Revoked)
	slices.Reverse(reordered.Revoked)
	reordered.Intermediates = slices.Clone(l.Intermediates)
	slices.Reverse(reordered.Intermediates)
	reordered.IssuedAt = l.IssuedAt.In(time.FixedZone("elsewhere", 3600))
	a := must.Get(openList(must.Get(w.root.SignList(l))))
	b := must.Get(openList(must.Get(w.root.SignList(reordered))))
	if !bytes.Equal(a.payload, b.payload) {
		t.Fatalf("expected equal payloads whatever the order and the time zone, found\n%s\n%s", a.payload, b.payload)
	}
	if l.Revoked[0].Region != "b" {
		t.Fatal("signing reordered the caller's list")
	}
}

// Each case breaks a valid list in one way. A list may have 8 roots, 512 bytes in each reason, and 1 MiB in all.
func TestSignListRejectsInvalidList(t *testing.T) {
	w := newWorld(t, start)
	other := newWorld(t, start)
	foreign := must.Get(NewRoot("b.example", start))
	cases := map[string]struct {
		change func(*List)
		want   string
	}{
		"another domain":       {func(l *List) { l.TrustDomain = "b.example" }, "cannot be signed"},
		"no sequence":          {func(l *List) { l.Sequence = 0 }, "sequence 0"},
		"no roots":             {func(l *List) { l.Roots = nil }, "0 roots"},
		"too many roots":       {func(l *List) { l.Roots = slices.Repeat(l.Roots, 9) }, "9 roots"},
		"a root twice":         {func(l *List) { l.Roots = slices.Repeat(l.Roots, 2) }, "listed twice"},
		"an intermediate root": {func(l *List) { l.Roots = append(l.Roots, w.west.Certificate.Raw) }, "not self-signed"},
		"a foreign root":       {func(l *List) { l.Roots = append(l.Roots, foreign.Certificate.Raw) }, "found \"b.example\""},
		"without the signer":   {func(l *List) { l.Roots = [][]byte{other.root.Certificate.Raw} }, "the signing root is not in it"},
		"a bad region":         {func(l *List) { l.Intermediates[0].Region = "A" }, "expected a region"},
		"no key":               {func(l *List) { l.Intermediates[0].KeyID = KeyID{} }, "a unique key"},
		"a key twice":          {func(l *List) { l.Intermediates[0].KeyID = l.Intermediates[1].KeyID }, "a unique key"},
		"an empty revocation":  {func(l *List) { l.Revoked = []Revocation{{Reason: "x"}} }, "names nothing"},
		"an epoch alone":       {func(l *List) { l.Revoked = []Revocation{{Serial: "1", Epoch: 1}} }, "region's name with its epoch"},
		"a bad ID":             {func(l *List) { l.Revoked = []Revocation{{ID: "x"}} }, "SPIFFE ID"},
		"a bad serial":         {func(l *List) { l.Revoked = []Revocation{{Serial: "0xA"}} }, "lower-case hex"},
		"a long reason":        {func(l *List) { l.Revoked = []Revocation{{Serial: "1", Reason: strings.Repeat("x", 600)}} }, "too long"},
		"too many revocations": {func(l *List) { l.Revoked = make([]Revocation, maxRevoked+1) }, "expected at most"},
		"too many bytes in all": {func(l *List) {
			l.Revoked = slices.Repeat([]Revocation{{Serial: "1", Reason: strings.Repeat("x", 500)}}, maxRevoked)
		}, "expected at most 1048576"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			l := w.list
			l.Intermediates = slices.Clone(l.Intermediates)
			c.change(&l)
			if _, err := w.root.SignList(l); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
		})
	}
}

func TestAlteredListIsRefused(t *testing.T) {
	w := newWorld(t, start)
	other := newWorld(t, start)
	cases := map[string]struct {
		change func(*envelope)
		want   string
	}{
		"another sequence": {
			change: func(e *envelope) { e.List = bytes.Replace(e.List, []byte(`"sequence":1`), []byte(`"sequence":2`), 1) },
			want:   "altered or damaged",
		},
		"another signature": {change: func(e *envelope) { e.Signature[10] ^= 1 }, want: "altered or damaged"},
		"another signer":    {change: func(e *envelope) { e.Signer = other.root.KeyID() }, want: "does not contain"},
		"a later format":    {change: func(e *envelope) { e.Format = 2 }, want: "upgrade it"},
		"an unknown field":  {change: func(e *envelope) { e.List = []byte(`{"new":1}`) }, want: "unknown field"},
		"bytes after it":    {change: func(e *envelope) { e.List = append(e.List, '1') }, want: "after the JSON value"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			var e envelope
			must.OK(t, json.Unmarshal(w.verifier.Signed(), &e))
			c.change(&e)
			_, err := w.verifier.Update(must.Get(json.Marshal(e)))
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("expected %q, found %v", c.want, err)
			}
		})
	}
	if _, err := ReadList(make([]byte, maxList+1)); err == nil {
		t.Fatal("an oversized list was read")
	}
	_, err := NewVerifier("b.example", w.root.Certificate).Update(w.verifier.Signed())
	if err == nil || !strings.Contains(err.Error(), "expected b.example") {
		t.Fatalf("expected a verifier of another trust domain to refuse the list, found %v", err)
	}
}
