package workloadapi

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/time/rate"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/port"
)

// Any local process may connect. Each user with an entry has its own connection limit. All other
// processes share a few connections, which is enough to return an error to them.
const maxPerUser, maxUnknownCallers = 512, 16

// caller holds the peer credentials of a connection. gRPC carries it as the peer address.
type caller struct {
	uid, gid int
	// program is empty where it cannot be read.
	program string
	// identities are those of its entries, in their order.
	identities []identity.ID
}

func (caller) Network() string { return "unix" }

func (c caller) String() string {
	if c.program == "" {
		return fmt.Sprintf("user %d, group %d and an unknown program (only root on Linux can identify it)", c.uid, c.gid)
	}
	return fmt.Sprintf("user %d, group %d and program %q", c.uid, c.gid, c.program)
}

func (c caller) runs(path string) bool {
	target, err := filepath.EvalSymlinks(path)
	return c.program == path || err == nil && c.program == target
}

func (s *Server) attest(conn *port.LocalConn) caller {
	program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", conn.PID))
	// An upgrade replaces the file of a program that runs.
	c := caller{uid: conn.UID, gid: conn.GID, program: strings.TrimSuffix(program, " (deleted)")}
	for _, e := range s.entries {
		if e.matches(c) {
			c.identities = append(c.identities, identity.WorkloadID(s.trustDomain, e.Namespace, e.Account))
		}
	}
	return c
}

// listener attests and counts the connections of a [port.ListenLocal].
type listener struct {
	net.Listener
	server *Server
	warn   rate.Sometimes

	mu   sync.Mutex
	open map[int]int // by user
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		from := l.server.attest(conn.(*port.LocalConn))
		uid, most := from.uid, maxPerUser
		if len(from.identities) == 0 {
			uid, most = -1, maxUnknownCallers
		}
		c := &connection{conn, from, sync.OnceFunc(func() { l.count(uid, -1) })}
		if l.count(uid, 1) <= most {
			return c, nil
		}
		l.warn.Do(func() {
			l.server.log.Warn("too many connections; new ones are closed", "from", from.String(), "limit", most)
		})
		_ = c.Close()
	}
}

func (l *listener) count(uid, more int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[uid] += more; l.open[uid] == 0 {
		delete(l.open, uid)
	}
	return l.open[uid]
}

type connection struct {
	net.Conn
	from    caller
	release func()
}

func (c *connection) RemoteAddr() net.Addr { return c.from }

func (c *connection) Close() error {
	c.release()
	return c.Conn.Close()
}
