package operator

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/test/must"
)

func TestCheckDoesNotBlameAPIServerForExpiringCA(t *testing.T) {
	f := newFixture(t)
	key, err := identity.NewKey()
	must.OK(f.t, err)
	_, expiring := f.ca.SignPod(identity.WorkloadRequest{Namespace: "shop", ServiceAccount: "web", PublicKey: &key.PublicKey, TTL: time.Hour}, f.ca.Certificate.NotAfter.Add(-30*time.Minute))
	if expiring == nil {
		t.Fatal("expected a CA with half an hour left to refuse")
	}
	for cause, blamed := range map[error]bool{ // whether the advice names the API server instead of "federator ca status"
		errors.New("voter b: " + expiring.Error()): false,
		errors.New("connection refused"):           true,
	} {
		f.server.Signing = func() (time.Time, error) { return time.Now(), cause }
		action := f.problems()["pods-unsigned"].GetAction()
		if strings.Contains(action, "API server") != blamed || strings.Contains(action, "federator ca status") == blamed {
			t.Errorf("%v: found %q", cause, action)
		}
	}
}
