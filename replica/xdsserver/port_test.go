package xdsserver

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
)

// Number returns the xDS port, or 0 for none. It defaults to 7444 only if the peer port is the default, 7443. A replica with another
// peer port may share its machine with other replicas, so its xDS port must be configured.
func TestNumberDefaultsOnlyWithDefaultPeerPort(t *testing.T) {
	for _, tt := range []struct {
		configured *int
		peer       string
		want       int
	}{
		{peer: "10.0.0.1:7443", want: 7444},
		{peer: ":7443", want: 7444},
		{peer: "10.0.0.1:7445", want: 0},
		{configured: new(0), peer: ":7443", want: 0},
		{configured: new(9), peer: ":7445", want: 9},
	} {
		if found := Number(tt.configured, tt.peer); found != tt.want {
			t.Errorf("beside %s: expected %d, found %d", tt.peer, tt.want, found)
		}
	}
}

// The xDS port stays closed, and the status says why, while another program listens on it or it is the peer port of a replica.
func TestPortReportsPortInUse(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	self, known := catalog.Replica{Name: "a", Region: "r", PeerAddress: "127.0.0.1:7443"}, catalog.New("r", "r")
	p := &Port{
		Server:  New(Config{Self: self, Catalog: known, Log: slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry()}),
		Members: &membership.Members{Self: self, Catalog: known}, Host: "127.0.0.1", Number: other.Addr().(*net.TCPAddr).Port,
	}
	expect := func(want string) {
		t.Helper()
		open := p.listen()
		if open != nil {
			_ = open.Close()
		}
		wantOpen := want == ""
		if isOpen := open != nil; isOpen != wantOpen {
			t.Errorf("the port is open: %t, want %t", isOpen, wantOpen)
		}
		found := p.Status(&pb.XDSStatusRequest{}).GetError()
		if !strings.Contains(found, want) || (wantOpen && found != "") {
			t.Errorf("expected %q, found %q", want, found)
		}
	}
	expect("the port is taken")
	_ = other.Close()
	// The port is free now, but it belongs to a stopped replica, which could not start again if xDS took it.
	p.Members.Seeds = []catalog.Replica{{Name: "stopped", Region: "r", PeerAddress: other.Addr().String()}}
	expect("the peer address of a replica")
	p.Members.Seeds = nil
	expect("") // no error: the port opens
}
