package podagent

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/mesh/sockets"
)

// The program has a socket for 10 seconds. Envoy then needs until second 50 to send the rest of its data. That takes longer than
// flushTimeout, but the hook keeps waiting while the count of moved bytes grows.
func TestEnvoyIsStoppedOnceTheProgramHasEndedAndItsDataIsDelivered(t *testing.T) {
	const programEnds, delivered = 10 * time.Second, 50 * time.Second
	const programUser = 1000
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		adminWithoutStats := &http.Client{Transport: http.NewFileTransport(http.Dir(t.TempDir()))} // always answers 404
		s := newStopHook(adminWithoutStats, slog.New(slog.DiscardHandler))
		s.user = sidecar.User
		s.sockets = func() ([]sockets.TCP, error) {
			switch passed := time.Since(began); {
			case passed < programEnds:
				return []sockets.TCP{{State: sockets.Listen, Open: true, User: programUser}}, nil
			case passed < delivered:
				return []sockets.TCP{{
					State:  sockets.Established,
					Open:   true,
					User:   sidecar.User,
					Unsent: 1 << 20,
					Moved:  uint64(passed),
				}}, nil
			}
			return []sockets.TCP{{State: sockets.Listen, Open: true, User: sidecar.User}}, nil
		}
		s.serveFlushed(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, inject.FlushedPath, nil))
		if took := time.Since(began).Truncate(time.Second); took != delivered {
			t.Errorf("expected the hook to last for %v, found %v", delivered, took)
		}
	})
}
