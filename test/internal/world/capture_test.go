//go:build e2e

package world_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"testing"

	"github.com/federator/federator/test/internal/world"
)

func TestACaptureFindsOnlyPlaintextOnItsLinks(t *testing.T) {
	t.Parallel()
	const marker = "the card number"
	w := world.New(t, "west", "east")
	everywhere := w.Capture(marker) // before there is a machine
	client := w.Machine("west", "client")
	server := w.Machine("east", "server")
	bystander := w.Machine("east", "bystander")
	atServer := w.Capture(marker, server)
	atBystander := w.Capture(marker, bystander)
	listen := func(address string) net.Listener {
		l, err := server.Listen("tcp", address)
		w.Must(err)
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	sample := httptest.NewTLSServer(nil) // for its certificate
	sample.Close()
	acknowledge := func(conn io.ReadWriter) {
		for b := make([]byte, 1); ; _, _ = io.WriteString(conn, ".") {
			if _, err := conn.Read(b); err != nil {
				return
			}
		}
	}
	go accept(listen(":80"), acknowledge)
	go accept(tls.NewListener(listen(":443"), sample.TLS), acknowledge)
	dial := func(from *world.Machine, address string) net.Conn {
		conn, err := from.DialContext(t.Context(), "tcp", address)
		w.Must(err)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	// send puts each byte into a segment of its own.
	send := func(conn net.Conn) {
		for _, b := range []byte(marker) {
			_, err := conn.Write([]byte{b})
			w.Must(err)
			_, err = conn.Read(make([]byte, 1))
			w.Must(err)
		}
	}

	send(tls.Client(dial(bystander, server.Address()+":443"), &tls.Config{InsecureSkipVerify: true}))
	send(dial(server, "127.0.0.1:80"))
	if flows := append(everywhere.Plaintext(), atServer.Plaintext()...); len(flows) > 0 {
		t.Errorf("expected no plaintext from TLS and loopback, found %v", flows)
	}

	plain := dial(client, server.Address()+":80")
	send(plain)
	for name, c := range map[string]*world.Capture{"of all links": everywhere, "at the server": atServer} {
		if flows := c.Plaintext(); len(flows) != 1 || flows[0].From.String() != plain.LocalAddr().String() {
			t.Errorf("the capture %s: expected the connection from %v, found %v", name, plain.LocalAddr(), flows)
		}
	}
	if flows := atBystander.Plaintext(); len(flows) > 0 {
		t.Errorf("expected no plaintext on another link, found %v", flows)
	}
}
