package capture

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// listenAsSidecar returns a listener whose connections belong to the sidecar's user.
func (n *namespace) listenAsSidecar(address string) (accept func(within time.Duration) (net.Conn, error)) {
	var listener net.Listener
	must.OK(n.t, n.do(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	n.t.Cleanup(func() { listener.Close() })
	return func(within time.Duration) (conn net.Conn, err error) {
		must.OK(n.t, listener.(*net.TCPListener).SetDeadline(time.Now().Add(within)))
		err = onOwnThread(func() error {
			if err := unix.Setfsuid(sidecar.User); err != nil {
				return err
			}
			conn, err = listener.Accept()
			return err
		})
		if err == nil {
			n.t.Cleanup(func() { conn.Close() })
		}
		return conn, err
	}
}

// dialAsSidecar connects with a TTL.
func (n *namespace) dialAsSidecar(address string, ttl int) *net.TCPConn {
	return n.dialAsSidecarFrom(nil, address, ttl)
}

func (n *namespace) dialAsSidecarFrom(source net.Addr, address string, ttl int) *net.TCPConn {
	dialer := net.Dialer{Timeout: time.Minute, LocalAddr: source, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
			unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_TTL, ttl)
			unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl)
		})
	}}
	var conn net.Conn
	must.OK(n.t, n.do(func() (err error) {
		if err = unix.Setfsuid(sidecar.User); err == nil {
			conn, err = dialer.Dial("tcp", address)
		}
		return err
	}))
	n.t.Cleanup(func() { conn.Close() })
	return conn.(*net.TCPConn)
}

// inEachFamily runs a test with a captured pod, and with the addresses of that pod and of its peer.
func inEachFamily(t *testing.T, test func(t *testing.T, pod, peer *namespace, podAddress, peerAddress string)) {
	t.Parallel()
	for _, at := range [][2]string{{"192.0.2.1:80", "192.0.2.2:80"}, {"[2001:db8::1]:80", "[2001:db8::2]:80"}} {
		t.Run(at[0], func(t *testing.T) {
			t.Parallel()
			pod, peer := connectedNamespaces(t)
			must.OK(t, Install(Config{Namespace: pod.path()}))
			pod.serve("program", ":80")
			test(t, pod, peer, at[0], at[1])
		})
	}
}

func TestAnAnnouncedConnectionIsAcceptedWithItsFirstBytes(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, podAddress, peerAddress string) {
		inPod, inPeer := pod.listenAsSidecar(port(sidecar.InboundPort)), peer.listenAsSidecar(":80")
		for _, c := range []struct {
			from    *namespace
			to      string
			accept  func(time.Duration) (net.Conn, error)
			ttl     int
			delayed bool
		}{
			{peer, podAddress, inPod, 64, false},
			{peer, podAddress, inPod, 255, false},
			{peer, podAddress, inPod, sidecar.AnnouncingTTL - 30, true},
			{pod, podAddress, inPod, sidecar.CertainTTL, true},
			{pod, peerAddress, inPeer, sidecar.AnnouncingTTL, false},
			{pod, peerAddress, inPeer, sidecar.CertainTTL, true},
		} {
			caller := c.from.dialAsSidecar(c.to, c.ttl)
			if c.delayed {
				if _, err := c.accept(300 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
					t.Fatalf("TTL %d to %s: expected no connection before the first bytes, found the error %v", c.ttl, c.to, err)
				}
				_, err := caller.Write([]byte("hello"))
				must.OK(t, err)
			}
			server, err := c.accept(firstBytesTimeout / 2)
			must.OK(t, err)
			// The transfer needs the acknowledgements that were dropped at first.
			const size = 1 << 20
			go server.Write(make([]byte, size))
			must.OK(t, caller.SetDeadline(time.Now().Add(firstBytesTimeout/2)))
			_, err = io.CopyN(io.Discard, caller, size)
			must.OK(t, err)
		}
	})
}

// The caller sends its first bytes again at about 0.2, 0.4, 0.8 and 1.6 s. At 1 s it also acknowledges the server's repeated SYN-ACK. If the
// queue has room from 0.9 s on, that packet without data must not complete the handshake.
func TestFirstBytesThatAFullQueueDroppedDoNotEndTheWait(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, podAddress, _ string) {
		const queueHolds = 2 // one more than somaxconn
		pod.setSysctl("core/somaxconn", "1")
		accept := pod.listenAsSidecar(port(sidecar.InboundPort))
		announced := peer.dialAsSidecar(podAddress, sidecar.AnnouncingTTL)
		for range queueHolds {
			peer.dialAsSidecar(podAddress, 64)
		}
		_, err := announced.Write([]byte("hello"))
		must.OK(t, err)
		time.Sleep(930 * time.Millisecond) // the sidecar is busy
		var server net.Conn
		for server == nil || server.RemoteAddr().String() != announced.LocalAddr().String() {
			server, err = accept(firstBytesTimeout / 2)
			must.OK(t, err)
		}
		// Unlike a read with a deadline, poll finds the bytes even if this process is paused.
		socket, err := server.(*net.TCPConn).File()
		must.OK(t, err)
		defer socket.Close()
		const inspectionMillis = 250
		if ready, err := unix.Poll([]unix.PollFd{{Fd: int32(socket.Fd()), Events: unix.POLLIN}}, inspectionMillis); ready == 0 {
			t.Errorf("expected the first bytes to arrive with the connection, found none (%v)", err)
		}
	})
}

// Linux gives one source port to connections to different ports, which all lead to the one port of the sidecar.
func TestTheDataOfAnotherConnectionFromTheSameSourcePortDoesNotEndTheWait(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, podAddress, _ string) {
		pod.serve("program", ":8080")
		accept := pod.listenAsSidecar(port(sidecar.InboundPort))
		source := &net.TCPAddr{Port: reusedPort}
		first := peer.dialAsSidecarFrom(source, podAddress, sidecar.AnnouncingTTL)
		peer.dialAsSidecarFrom(source, podAddress+"80", sidecar.AnnouncingTTL)
		_, err := first.Write([]byte("hello"))
		must.OK(t, err)
		_, err = accept(firstBytesTimeout / 2)
		must.OK(t, err)
		// The second one acknowledges again when the server repeats its answer after a second.
		if _, err := accept(2 * time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("expected no second connection before its first bytes, found the error %v", err)
		}
	})
}

func TestAHalfCloseArrivesOnlyAfterTheInspection(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, podAddress, _ string) {
		accept := pod.listenAsSidecar(port(sidecar.InboundPort))
		must.OK(t, peer.dialAsSidecar(podAddress, 64).CloseWrite())
		time.Sleep(inspectionTime + inspectionTime/10) // the sidecar is busy
		accepting := time.Now()
		server, err := accept(time.Minute)
		must.OK(t, err)
		must.OK(t, server.SetDeadline(time.Now().Add(time.Minute)))
		_, err = io.ReadAll(server)
		must.OK(t, err)
		took := time.Since(accepting)
		late := suite.Full.Selected() && took > acceptTimeout // a busy machine could cause that
		if took < inspectionTime || late {
			t.Errorf("expected the end between %v and %v after the connection was accepted, found %v", inspectionTime, acceptTimeout, took)
		}
	})
}
