package replica

import (
	"os"
	"testing"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// The authority region us-west is restored as replica z, with addresses that eu-central has never seen. The restore raises its
// epoch from 1 to 2, so eu-central has found it once it has that epoch.
func TestRestoredAuthorityIsFoundUnderANewName(t *testing.T) {
	suite.Long.Require(t)
	t.Parallel()
	west := startFirstReplica(t, "us-west", "a", noServices)
	eu := west.admit(t, "eu-central", "a", noServices)
	await.True(t, waitTimeout, "eu knows west", func() bool { return eu.members.AllImported() })
	key, err := identity.NewSealKey()
	if err != nil {
		t.Fatal(err)
	}
	path := west.backup(t, key.Recipient())
	_ = west.stop()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	p := newPlace(t, "us-west", "z")
	if _, err := Restore(RestoreOptions{Place: p, Archive: f, Key: key.Secret()}); err != nil {
		t.Fatal(err)
	}
	start(t, p, noServices)
	await.True(t, waitTimeout, "eu takes the restored authority's epoch", func() bool { return eu.catalog.Version("us-west").Epoch == 2 })
}
