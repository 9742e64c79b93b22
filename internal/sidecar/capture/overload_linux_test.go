package capture

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/internal/dataplane/sidecar"
	"github.com/federator/federator/internal/test/must"
)

func sendClientHello(t *testing.T, conn net.Conn) {
	must.OK(t, conn.SetReadDeadline(time.Now())) // the handshake ends after the ClientHello
	_ = tls.Client(conn, &tls.Config{ServerName: "web", CurvePreferences: []tls.CurveID{tls.CurveP256}}).Handshake()
}

// A gateway also announces callers that use plaintext, and those may half-close at once.
func TestOnlyTheCloseOfASidecarsHandshakeIsNotDelayed(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, podAddress, _ string) {
		accept := pod.listenAsSidecar(port(sidecar.InboundPort))
		sendText := func(t *testing.T, conn net.Conn) {
			_, err := conn.Write([]byte("data that is no handshake"))
			must.OK(t, err)
		}
		for _, c := range []struct {
			name    string
			ttl     int
			send    func(*testing.T, net.Conn)
			delayed bool
		}{
			{"a sidecar's handshake", sidecar.AnnouncingTTL, sendClientHello, false},
			{"another caller's handshake", 64, sendClientHello, true},
			{"announced plaintext", sidecar.AnnouncingTTL, sendText, true},
		} {
			caller := peer.dialAsSidecar(podAddress, c.ttl)
			c.send(t, caller)
			must.OK(t, caller.CloseWrite())
			server, err := accept(time.Minute)
			must.OK(t, err)
			must.OK(t, server.SetDeadline(time.Now().Add(time.Minute)))
			_, err = io.ReadAll(server)
			must.OK(t, err)
			// A single repetition can be a probe for a delayed acknowledgement.
			if n := retransmissions(t, caller); (n > 1) != c.delayed {
				t.Errorf("%s: expected a delay: %v, found %d retransmissions", c.name, c.delayed, n)
			}
		}
	})
}

func TestClosedSocketRepeatsItsDataButNoClientHello(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, _, peerAddress string) {
		const queueHolds = 5 // one more than somaxconn
		must.OK(t, Install(Config{Namespace: peer.path()}))
		peer.serve("program", ":80")
		peer.setSysctl("core/somaxconn", "4")
		accept := peer.listenAsSidecar(port(sidecar.InboundPort))
		announce := func() *net.TCPConn { return pod.dialAsSidecar(peerAddress, sidecar.CertainTTL) }
		abandoned, waiting, finished := announce(), announce(), announce()
		for range queueHolds {
			pod.dialAsSidecar(peerAddress, 64)
		}
		sendClientHello(t, abandoned)
		sendClientHello(t, waiting)
		_, err := finished.Write([]byte("data that is no handshake"))
		must.OK(t, errors.Join(err, abandoned.Close(), finished.Close()))

		accepted := map[string]bool{}
		for !accepted[waiting.LocalAddr().String()] || !accepted[finished.LocalAddr().String()] {
			server, err := accept(firstBytesTimeout / 2)
			must.OK(t, err)
			accepted[server.RemoteAddr().String()] = true
		}
		if _, err := accept(time.Second); err == nil || accepted[abandoned.LocalAddr().String()] {
			t.Error("expected the server not to get the abandoned handshake")
		}
	})
}

// The callers that do not fit into the queue repeat their SYNs together. One that got a cookie then, and has nothing to send,
// would never arrive.
func TestBurstOfSilentCallersReachesTheSidecar(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, _ *namespace, _, peerAddress string) {
		const callers = 64
		pod.setSysctl("core/somaxconn", "16")
		accept := pod.listenAsSidecar(port(sidecar.OutboundPort))
		var dials sync.WaitGroup
		defer dials.Wait()
		for range callers {
			dials.Go(func() {
				if conn, err := (caller{in: pod}).dial(peerAddress); err == nil {
					t.Cleanup(func() { conn.Close() })
				}
			})
		}
		time.Sleep(500 * time.Millisecond) // the sidecar is busy
		for i := range callers {
			if _, err := accept(firstBytesTimeout / 2); err != nil {
				t.Fatalf("expected %d connections, found %d: %v", callers, i, err)
			}
		}
	})
}

func TestSidecarIsReachableIfEveryAnswerHasACookie(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, _ *namespace, _, peerAddress string) {
		pod.setSysctl("ipv4/tcp_syncookies", "2")
		pod.serve("sidecar", port(sidecar.OutboundPort))
		if found := (caller{in: pod}).call(peerAddress); found != "sidecar" {
			t.Errorf("expected the sidecar to answer, found %q", found)
		}
	})
}

// Announced connections without data fill the SYN queue, as forged SYNs would.
func TestCallerWithoutASidecarGetsOnlyItsSecondCookie(t *testing.T) {
	inEachFamily(t, func(t *testing.T, pod, peer *namespace, podAddress, _ string) {
		const queueHolds = 5
		pod.setSysctl("core/somaxconn", "4")
		accept := pod.listenAsSidecar(port(sidecar.InboundPort))
		for range queueHolds {
			peer.dialAsSidecar(podAddress, sidecar.AnnouncingTTL)
		}
		if n := retransmissions(t, peer.dialAsSidecar(podAddress, sidecar.AnnouncingTTL)); n != 0 {
			t.Errorf("expected a sidecar to connect with its first SYN, found %d more", n)
		}
		if n := retransmissions(t, peer.dialAsSidecar(podAddress, 64)); n != 1 {
			t.Errorf("expected another caller to repeat its SYN once, found %d times", n)
		}
		_, err := accept(firstBytesTimeout / 2)
		must.OK(t, err)
	})
}

func retransmissions(t *testing.T, conn *net.TCPConn) (n uint32) {
	raw, err := conn.SyscallConn()
	must.OK(t, err)
	must.OK(t, raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		must.OK(t, err)
		n = info.Total_retrans
	}))
	return n
}
