package rpc_test

import (
	"context"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/port"
	"github.com/federator/federator/peering/rpc"
)

const (
	// toleratedPause is just below the shortest pause of a peer that can close a connection.
	toleratedPause = 10*time.Second - time.Millisecond
	// detectionTime is when both ends have closed a connection to a peer that has vanished.
	detectionTime = 15 * time.Second
)

// An idle gRPC connection carries no data for just under ten seconds. Wherever in the ping cycle that begins, both ends keep it
// open.
func TestKeepaliveToleratesShortPause(t *testing.T) {
	atEveryPhase(t, func(t *testing.T, l *idleLink) {
		l.pause()
		time.Sleep(toleratedPause)
		l.resume()
		time.Sleep(time.Minute)
		l.expectBothEnds(t, stillOpen)
	})
}

// An idle gRPC connection stops carrying data. Wherever in the ping cycle that happens, both ends close it within detectionTime.
func TestKeepaliveDetectsLostPeerAtBothEnds(t *testing.T) {
	atEveryPhase(t, func(t *testing.T, l *idleLink) {
		l.pause()
		defer l.resume()
		time.Sleep(detectionTime)
		l.expectBothEnds(t, closed)
	})
}

// atEveryPhase runs a test in virtual time, on connections that have been idle for different times. They include the
// moments just before and just after each ping.
func atEveryPhase(t *testing.T, test func(*testing.T, *idleLink)) {
	for second := range 21 {
		for _, offset := range []time.Duration{time.Microsecond, time.Second - time.Microsecond} {
			synctest.Test(t, func(t *testing.T) {
				l := newIdleLink(t)
				l.idle = time.Duration(second)*time.Second + offset
				time.Sleep(l.idle)
				test(t, l)
			})
		}
	}
}

// idleLink connects a client and a server that have one silent stream. While it is paused, it holds the data of both
// directions, as the socket of a stopped process does. It never tells one end that the other has closed.
type idleLink struct {
	client, server *linkEnd
	idle           time.Duration
	resumed        atomic.Pointer[chan struct{}] // nil unless the link is paused
}

// linkEnd records whether its owner has closed it.
type linkEnd struct {
	net.Conn
	closed atomic.Bool
}

func (e *linkEnd) Close() error {
	e.closed.Store(true)
	return e.Conn.Close()
}

func newIdleLink(t *testing.T) *idleLink {
	client, toClient := net.Pipe()
	server, toServer := net.Pipe()
	l := &idleLink{client: &linkEnd{Conn: client}, server: &linkEnd{Conn: server}}
	go l.forward(toClient, toServer)
	go l.forward(toServer, toClient)

	servers, err := rpc.NewServers(&rpc.Access{Log: slog.New(slog.DiscardHandler)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	pb.RegisterOperatorServer(servers.Main, silentBackup{})
	listener := &oneConnection{conns: make(chan net.Conn, 1)}
	listener.conns <- &port.LocalConn{Conn: l.server, UID: os.Geteuid()}
	go func() { _ = servers.Main.Serve(listener) }()
	t.Cleanup(servers.Main.Stop)

	conn, err := rpc.Client(func(context.Context) (net.Conn, error) { return l.client, nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	stream, err := pb.NewOperatorClient(conn).Backup(t.Context(), &pb.BackupRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err != nil {
		t.Fatal(err)
	}
	return l
}

// forward copies one direction until its sender closes.
func (l *idleLink) forward(from, to net.Conn) {
	buffer := make(chan []byte, 100)
	defer close(buffer)
	go func() {
		for data := range buffer {
			if resumed := l.resumed.Load(); resumed != nil {
				<-*resumed
			}
			_, _ = to.Write(data)
		}
	}()
	for {
		data := make([]byte, 1024)
		n, err := from.Read(data)
		if err != nil {
			return
		}
		buffer <- data[:n]
	}
}

func (l *idleLink) pause() { l.resumed.Store(new(make(chan struct{}))) }

func (l *idleLink) resume() { close(*l.resumed.Swap(nil)) }

const stillOpen, closed = false, true

func (l *idleLink) expectBothEnds(t *testing.T, want bool) {
	t.Helper()
	synctest.Wait()
	client, server := l.client.closed.Load(), l.server.closed.Load()
	if client != want || server != want {
		t.Errorf("paused after %v: the client closed: %t, the server closed: %t, expected %t", l.idle, client, server, want)
	}
}

// silentBackup sends one message, and then keeps the stream open.
type silentBackup struct{ pb.UnimplementedOperatorServer }

func (silentBackup) Backup(_ *pb.BackupRequest, stream grpc.ServerStreamingServer[pb.BackupResponse]) error {
	if err := stream.Send(&pb.BackupResponse{}); err != nil {
		return err
	}
	<-stream.Context().Done()
	return nil
}

// oneConnection is a listener that accepts the connection in its channel.
type oneConnection struct {
	conns   chan net.Conn
	closing sync.Once
}

func (l *oneConnection) Accept() (net.Conn, error) {
	conn, ok := <-l.conns
	if !ok {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (l *oneConnection) Close() error {
	l.closing.Do(func() { close(l.conns) })
	return nil
}

func (l *oneConnection) Addr() net.Addr { return &net.UnixAddr{Net: "unix"} }
