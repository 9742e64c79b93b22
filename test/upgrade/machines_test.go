//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/machines"
)

// machines checks that registration waits for the last replica of its own region only, that a region of the
// old build uses registered endpoints, and that no old replica can become their owner afterwards.
func (b builds) machines(t *testing.T) {
	t.Parallel()
	f := fleet.New(t, b.old)
	endpoints := f.Endpoints(2)
	listed, registered := endpoints[0], endpoints[1]
	f.Serve("west", fleet.ServicesFile(checkout, listed))
	f.Grow(1, "west", "east")
	first, east := f.Replicas("west")[0], f.Replicas("east")[0]
	second := f.Join(first, "west", "west-1")
	third := f.Join(first, "west", "west-2")
	f.Voters("west")

	replace(f, second, b.current)
	replace(f, third, b.current)
	f.Until(patience, "the token to name the old replica", func() error {
		_, err := machines.NewToken(second, "shop")
		if err == nil {
			t.Fatal("a token was created while a replica of its region runs the old build")
		}
		return contains(err.Error(), "upgrade west/"+first.Name+" first")
	})
	replace(f, first, b.current)
	var created token.Token
	f.Until(patience, "a token", func() (err error) {
		created, err = machines.NewToken(second, "shop")
		return err
	})

	m := machines.At(f, created, registered.Address)
	client := m.Register(f, m.Registration(checkout), m.Registration("shop/cart"))
	f.AnswersAll(patience, f.Replicas(""), checkout, "west", listed, registered)
	f.AnswersAll(patience, f.Replicas(""), "shop/cart", "west", registered)
	if err := client.Set(nil); err != nil {
		t.Fatal(err)
	}
	f.AnswersAll(patience, f.Replicas(""), checkout, "west", listed)
	f.Until(patience, "both regions to be content", func() error { return errors.Join(follows(east, "west"), content(east), content(first)) })
	refusesOldBuild(f, first, "west", fmt.Sprintf("has %d in force", state.MachineProtocol))
}
