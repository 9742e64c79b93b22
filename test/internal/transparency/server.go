package transparency

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/xdsserver"
)

// server is the server of a case. Until the case starts, it answers every request with [readyStatus].
type server struct {
	Server
	testCase testCase
	path     Path
	record   *record
	started  atomic.Bool
}

// readyStatus is a status that no proxy sends by itself.
const readyStatus = http.StatusAccepted

func startServer(t *testing.T, path Path, c testCase, name string) *server {
	l, err := path.Listen()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	s := &server{Server: Server{name, netip.MustParseAddrPort(l.Addr().String()), c.handler != nil}, path: path, testCase: c, record: newRecord()}
	if path.LongPauses && !c.orphans {
		s.record.pauseLength = longPause
	}
	if c.handler == nil {
		go s.accept(l)
		return s
	}
	web := &http.Server{Handler: s, Protocols: new(http.Protocols), MaxHeaderValueCount: 10_000}
	web.Protocols.SetHTTP1(true)
	web.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(func() { _ = web.Close() })
	go web.Serve(l)
	return s
}

func (s *server) host() string { return s.Name + "." + Namespace }

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !s.started.Load() {
		w.WriteHeader(readyStatus)
		return
	}
	s.testCase.handler(s.record, w, r)
}

func (s *server) accept(l net.Listener) {
	for {
		accepted, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer accepted.Close()
			if s.started.Load() {
				s.testCase.serve(newConn(accepted, s.record, s.host()))
				return
			}
			c := newConn(accepted, newRecord(), s.host())
			if c.readRequest() {
				c.send(fmt.Sprintf("HTTP/1.1 %d Ready\nConnection: close\nContent-Length: 0\n\n", readyStatus))
			}
		}()
	}
}

// awaitPath waits until a request to an address reaches the server.
func (s *server) awaitPath(ctx context.Context, at netip.AddrPort) error {
	err := await.Poll(ctx, xdsserver.Patience, func() error {
		probe := &client{path: s.path, at: at, host: s.host(), record: newRecord()}
		defer probe.close()
		c := probe.dial()
		c.send(get("/ready"))
		if c.readResponse(http.MethodGet) != readyStatus {
			return fmt.Errorf("found %v", probe.record.snapshot())
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("waiting for the path to %s: %w", s.host(), err)
	}
	return nil
}

// play runs the client of the case.
func (s *server) play(at netip.AddrPort) {
	s.started.Store(true)
	c := &client{path: s.path, at: at, host: s.host(), record: s.record}
	defer c.close()
	s.testCase.client(c)
	if s.testCase.awaitServer {
		s.record.awaitServer()
	}
}

// awaitClosed waits until the other side of a case has closed a channel.
func awaitClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-time.After(xdsserver.Patience):
		return false
	}
}
