package alarms

import (
	"context"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

func TestALocalErrorEndsADrillOnlyIfItLasts(t *testing.T) {
	for _, cause := range []error{syscall.EMFILE, &net.DNSError{Err: "dial udp 127.0.0.1:53: socket: " + syscall.EMFILE.Error()}} {
		synctest.Test(t, func(t *testing.T) {
			d := NewPoller(quiet(), "drill", "")
			defer d.Close()
			d.transport = &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return nil, cause }}
			d.Watch(t.Context(), map[string][]catalog.Alarm{"d": {{Name: "door", URL: "http://127.0.0.1/"}}})
			time.Sleep(20 * time.Second)
			if got := d.Failed("d"); got != "" {
				t.Errorf("a local error counted as a failure of the alarm: %s", got)
			}
			time.Sleep(20 * time.Second)
			if got := d.Failed("d"); !strings.Contains(got, "cannot be checked") {
				t.Errorf("got %q, want the drill to end because its alarm cannot be checked", got)
			}
		})
	}
}
