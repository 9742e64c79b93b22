package replica

import (
	"testing"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
)

// During a rotation the keyring has two keys, the old and the new one. The response must already show both.
func TestRotateKeyringAnswersWithTheNewState(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "us-west", "a", noServices)
		await.True(t, waitTimeout, "the keyring", func() bool { return a.keystore.Keyring().Version > 0 })
		before := a.keystore.Keyring().Version
		got, err := a.operatorServer().RotateKeyring(t.Context(), &pb.RotateKeyringRequest{})
		if err != nil || got.GetVersion() <= before || len(got.GetKeys()) != 2 {
			t.Errorf("expected two keys in a version after %d, found %v, %v", before, got, err)
		}
	})
}
