package port

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/must"
)

func connectUnpolled(t *testing.T, host string) (*net.TCPConn, incoming) {
	l := must.Get(net.Listen("tcp", net.JoinHostPort(host, "0")))
	defer l.Close()
	if _, ok := acceptUnpolled(l); ok {
		t.Fatal("expected no connection before a client has dialed")
	}
	client := must.Get(net.Dial("tcp", l.Addr().String()))
	t.Cleanup(func() { _ = client.Close() })
	must.OK(t, client.SetDeadline(time.Now().Add(time.Minute)))
	var server incoming
	await.True(t, time.Minute, "the connection", func() (ok bool) {
		server, ok = acceptUnpolled(l)
		return ok
	})
	return client.(*net.TCPConn), server
}

func TestUnpolledConnectionWorksOnceItIsOpen(t *testing.T) {
	for _, host := range []string{"127.0.0.1", "::1"} {
		client, server := connectUnpolled(t, host)
		if want, found := client.LocalAddr().String(), server.RemoteAddr().String(); found != want {
			t.Errorf("expected the address %s, found %s", want, found)
		}
		conn := must.Get(server.open())
		must.OK(t, conn.SetReadDeadline(time.Now().Add(time.Millisecond)))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("expected a read to time out, found %v", err)
		}
		must.Get(io.WriteString(conn, "hello"))
		must.OK(t, conn.Close())
		if found, err := io.ReadAll(client); string(found) != "hello" || err != nil {
			t.Errorf("expected the text and the end of the connection, found %q, %v", found, err)
		}
	}
}

func TestUnpolledConnectionCanBeClosedByEitherSide(t *testing.T) {
	client, server := connectUnpolled(t, "127.0.0.1")
	must.OK(t, server.Close())
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("expected the client to see the end, found %v", err)
	}

	client, server = connectUnpolled(t, "127.0.0.1")
	must.OK(t, errors.Join(client.SetLinger(0), client.Close()))
	await.True(t, time.Minute, "the reset", func() bool {
		_, err := syscall.Getpeername(server.(*unpolled).fd)
		return err != nil
	})
	if conn, err := server.open(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("expected a reset, found %v, %v", conn, err)
	}
}
