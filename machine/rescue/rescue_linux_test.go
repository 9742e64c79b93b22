package rescue

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/mesh/sockets"
	"github.com/federator/federator/test/support/must"
)

// connect returns an idle connection to a new server, and that server's address.
func connect(t *testing.T) (net.Conn, netip.AddrPort) {
	listener := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = listener.Close() })
	conn := must.Get(net.Dial("tcp", listener.Addr().String()))
	accepted := must.Get(listener.Accept())
	t.Cleanup(func() { _ = errors.Join(conn.Close(), accepted.Close()) })
	return conn, netip.MustParseAddrPort(listener.Addr().String())
}

// rescuerOf returns one whose client is a process.
func rescuerOf(pid int) *Rescuer {
	return New(ProgramClients(func() map[uint32]sockets.File { return sockets.FilesOf(pid) }), slog.New(slog.DiscardHandler))
}

func TestWhichConnectionsAreReset(t *testing.T) {
	for _, c := range []struct {
		name    string
		state   State
		age     time.Duration
		client  int
		isReset bool
	}{
		{"lost", Lost, 0, os.Getpid(), true},
		{"detoured, but it does not retransmit", Detoured, 0, os.Getpid(), false},
		{"left", Left, 0, os.Getpid(), false},
		{"a state of a later release", Lost + 1, 0, os.Getpid(), false},
		{"lost long ago", Lost, actFor, os.Getpid(), false},
		{"lost, but of another program", Lost, 0, os.Getppid(), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn, server := connect(t)
			other, _ := connect(t)
			r := rescuerOf(c.client)
			r.Mark(server, c.state)
			if m, isMarked := r.marks[server]; isMarked {
				r.marks[server] = mark{m.state, m.since.Add(-c.age)}
			}
			states, worst := r.recent()
			must.OK(t, r.round(states, worst, true))
			if _, err := conn.Write([]byte("x")); errors.Is(err, syscall.ECONNRESET) != c.isReset || err != nil && !c.isReset {
				t.Errorf("expected a reset: %v, found %v", c.isReset, err)
			}
			if _, err := other.Write([]byte("x")); err != nil {
				t.Errorf("expected the connection to another server to stay, found %v", err)
			}
		})
	}
}

func TestDialedLeavesOutAProgramsOwnClients(t *testing.T) {
	conn, server := connect(t)
	dialed := rescuerOf(os.Getpid()).Dialed()
	if !slices.Contains(dialed, server) || slices.Contains(dialed, netip.MustParseAddrPort(conn.LocalAddr().String())) {
		t.Errorf("expected %s, but not %s, found %v", server, conn.LocalAddr(), dialed)
	}
}
