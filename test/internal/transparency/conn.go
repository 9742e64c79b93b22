package transparency

import (
	"bufio"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/test/support/xdsserver"
)

// client opens the connections of a case.
type client struct {
	path Path
	*record
	at   netip.AddrPort
	host string

	mu     sync.Mutex
	opened []net.Conn
}

// dial returns a closed connection if it fails, so that the case records the consequences.
func (c *client) dial() *conn {
	ctx, cancel := context.WithTimeout(context.Background(), xdsserver.Patience)
	defer cancel()
	opened, err := c.path.Dial(ctx, "tcp", c.at.String())
	if err != nil {
		c.note("connection", err)
		opened = &net.TCPConn{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opened = append(c.opened, opened)
	return newConn(opened, c.record, c.host)
}

func (c *client) close() {
	for _, opened := range c.opened {
		_ = opened.Close()
	}
}

// conn is one end of a connection. Its methods ignore errors in writing, because the records show what arrived.
type conn struct {
	*record
	tcp  *net.TCPConn
	in   *bufio.Reader
	host string
}

func newConn(c net.Conn, r *record, host string) *conn {
	_ = c.SetDeadline(time.Now().Add(r.patience()))
	return &conn{record: r, tcp: c.(*net.TCPConn), in: bufio.NewReader(c), host: host}
}

// send writes text with CRLF for each newline, and the name of the service for $HOST.
func (c *conn) send(text string) {
	_, _ = io.WriteString(c.tcp, strings.NewReplacer("\n", "\r\n", "$HOST", c.host).Replace(text))
}

// sendData writes the same pseudo-random bytes in every run.
func (c *conn) sendData(size int64) { _, _ = io.CopyN(c.tcp, data(), size) }

func data() io.Reader { return rand.NewChaCha8([32]byte{}) }

// readLine records a line, and reports whether there was one.
func (c *conn) readLine(aspect string) bool {
	line, err := c.in.ReadString('\n')
	if err == nil {
		c.note(aspect, line)
	}
	return err == nil
}

func (c *conn) readAll(aspect string) { c.noteData(aspect, c.in) }

func (c *conn) closeWrite() { _ = c.tcp.CloseWrite() }

func (c *conn) reset() {
	_ = c.tcp.SetLinger(0)
	_ = c.tcp.Close()
}

// limitReceiveBuffer keeps the kernel from taking a whole transfer while the program pauses.
func (c *conn) limitReceiveBuffer() { _ = c.tcp.SetReadBuffer(64 << 10) }
