package relay

import (
	"crypto/tls"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/xdsserver"
)

func TestMain(m *testing.M) { leaks.Main(m) }

func TestTheRelayListensOnLoopbackOnly(t *testing.T) {
	if _, err := Listen(netip.MustParseAddrPort("0.0.0.0:0")); err == nil || !strings.Contains(err.Error(), "expected a loopback") {
		t.Errorf("expected a refusal, found %v", err)
	}
}

func TestTheRelayTrustsReplicasOfItsDomainOnly(t *testing.T) {
	own, now := xdsserver.NewDomain(t, "acme.example"), time.Now()
	workload, err := tls.Listen("tcp", "127.0.0.1:0", xdsserver.Showing(own.SVID("shop/checkout", now)))
	if err != nil {
		t.Fatal(err)
	}
	defer workload.Close()
	go func() {
		if c, err := workload.Accept(); err == nil {
			_, _ = c.(*tls.Conn).Handshake(), c.Close()
		}
	}()
	replica, stranger := own.Listen().Addr().String(), xdsserver.NewDomain(t, "acme.example").Listen().Addr().String()
	for _, tt := range []struct {
		servers []string
		issued  time.Time
		want    string
	}{
		{[]string{stranger, replica}, now, ""},
		{[]string{stranger}, now, "unknown authority"},
		{[]string{workload.Addr().String()}, now, "expected a replica"},
		{[]string{replica}, now.Add(-2 * time.Hour), "it expired at"},
	} {
		conn, err := (&Relay{Servers: tt.servers, SVID: own.SVID("shop/frontend", tt.issued)}).Connect(t.Context())
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("expected %q, found %v", tt.want, err)
		}
	}
}
