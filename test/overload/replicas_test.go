//go:build e2e

package overload

import (
	"context"
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
)

// connect returns a call that waits for the first byte from the xDS server of the replica in west. It uses many loopback addresses,
// to stay within the limits for one address.
func connect(w *world.World) load.Call {
	dir := w.NewMachine("west").SVID("shop/web")
	certificate, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	w.Must(err)
	config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{certificate}, NextProtos: []string{port.GRPC}}
	host, _, err := net.SplitHostPort(w.Replica("west").Peer)
	w.Must(err)
	var calls atomic.Int32
	return func(ctx context.Context) (string, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 1, byte(calls.Add(1)))}}
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(host, "7444"))
		if err != nil {
			return "", err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		_, err = tls.Client(conn, config).Read(make([]byte, 1))
		return "", err
	}
}

func TestAReplicaKeepsItsHeartbeatsAheadOfHandshakes(t *testing.T) {
	suite.Full.Require(t)
	w := world.OnLoopback(t)
	w.Federate(world.Region{Name: "west"}, world.Region{Name: "east"})
	west := w.Replica("west")
	call := connect(w).Within(5 * time.Second)
	w.AwaitAnswer(call, "")
	limitCPU(t, west.PID(), 100)
	outcomes := surge(t, call, func() {
		if err := reports(west, "replica-overloaded", "replica west-0"); err != nil {
			t.Error(err)
		}
	})
	expectQuickRefusals(t, outcomes, 4*time.Second)
	w.Must(reports(west, "replica-overloaded", ""))
	if log := w.Replica("east").Log(1000); strings.Contains(log, "unreachable") {
		t.Errorf("expected east to reach west all the time, found:\n%s", log)
	}
}
