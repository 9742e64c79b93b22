package registry

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/federator/federator/identity"
)

// OnBehalf joins the name of a replica and the actor for whom it acts, and truncates the result to maxActor bytes. "€" has three bytes.
func TestOnBehalfNeverCutsACharacter(t *testing.T) {
	for _, name := range []string{"a", "ab", "abc"} { // the limit falls on each byte of a character
		got := OnBehalf(identity.ReplicaID("test.example", "us-west", name), strings.Repeat("€", maxActor))
		if len(got) > maxActor || !utf8.ValidString(got) || !strings.HasSuffix(got, "€") {
			t.Errorf("expected at most %d bytes of whole characters, found %q", maxActor, got)
		}
	}
}
