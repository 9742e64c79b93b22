package identity

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/federator/federator/identity"
)

// The pod started with the configured root pins, and has since learned newer ones from a replica. The file replaces those only if it
// is valid and differs from the configured pins.
func TestGatewayFollowsChangedPins(t *testing.T) {
	configured, learned, replaced := []identity.KeyID{{1}}, []identity.KeyID{{2}}, []identity.KeyID{{3}, {4}}
	f := &fetcher{pins: configured}
	path := filepath.Join(t.TempDir(), "pins")
	f.learned.Store(&learned)
	f.reloadPins(path) // the file is missing
	for _, test := range []struct {
		text string
		want []identity.KeyID
	}{
		{text: "", want: learned},
		{text: "garbage", want: learned},
		{text: configured[0].String(), want: learned},
		{text: replaced[0].String() + "," + replaced[1].String() + "\n", want: replaced},
	} {
		if err := os.WriteFile(path, []byte(test.text), 0o600); err != nil {
			t.Fatal(err)
		}
		f.reloadPins(path)
		if !slices.Equal(*f.learned.Load(), test.want) {
			t.Errorf("%q: got the pins %v, want %v", test.text, *f.learned.Load(), test.want)
		}
	}
}
