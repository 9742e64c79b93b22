package capture

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/support/must"
)

// namespace is a network namespace that ends with its test.
type namespace struct {
	t    *testing.T
	file *os.File
}

// onOwnThread runs f on a thread that ends with it, so that f may change the thread's namespace and user.
func onOwnThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- f()
	}()
	return <-done
}

func newNamespace(t *testing.T) *namespace {
	n := &namespace{t: t}
	err := onOwnThread(func() (err error) {
		if err = unix.Unshare(unix.CLONE_NEWNET); err == nil {
			n.file, err = os.Open("/proc/thread-self/ns/net")
		}
		return err
	})
	if errors.Is(err, os.ErrPermission) {
		t.Skip("creating a network namespace requires root")
	}
	must.OK(t, err)
	t.Cleanup(func() { n.file.Close() })
	n.up("lo")
	return n
}

// connectedNamespaces returns a pod and its peer, which are joined by a veth pair.
func connectedNamespaces(t *testing.T) (pod, peer *namespace) {
	pod, peer = newNamespace(t), newNamespace(t)
	must.OK(t, pod.do(func() error {
		return netlink.LinkAdd(&netlink.Veth{
			LinkAttrs:     netlink.LinkAttrs{Name: "eth0"},
			PeerName:      "eth0",
			PeerNamespace: netlink.NsFd(peer.file.Fd()),
		})
	}))
	pod.up("eth0", "192.0.2.1/24", "2001:db8::1/64")
	peer.up("eth0", "192.0.2.2/24", "2001:db8::2/64", "192.0.2.130/24", "2001:db8::130/64")
	return pod, peer
}

func (n *namespace) path() string { return fmt.Sprintf("/proc/self/fd/%d", n.file.Fd()) }

func (n *namespace) setSysctl(name, value string) {
	must.OK(n.t, n.do(func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }))
}

func (n *namespace) do(f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

func (n *namespace) up(name string, addresses ...string) {
	must.OK(n.t, n.do(func() error {
		link, err := netlink.LinkByName(name)
		if err != nil {
			return err
		}
		// Duplicate address detection would delay the first IPv6 connection by a second.
		err = os.WriteFile("/proc/sys/net/ipv6/conf/"+name+"/accept_dad", []byte("0"), 0)
		for _, written := range addresses {
			address, _ := netlink.ParseAddr(written)
			address.Flags = unix.IFA_F_NODAD
			err = errors.Join(err, netlink.AddrAdd(link, address))
		}
		return errors.Join(err, netlink.LinkSetUp(link))
	}))
}

// serve greets each connection with a name and the original destination, and then echoes.
func (n *namespace) serve(name, address string) {
	var listener net.Listener
	must.OK(n.t, n.do(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	var running sync.WaitGroup
	n.t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer conn.Close()
				context.AfterFunc(n.t.Context(), func() { conn.Close() }) // without the table, the caller's FIN does not arrive
				fmt.Fprintln(conn, name, originalDestination(conn.(*net.TCPConn)))
				io.Copy(conn, struct{ io.Reader }{conn})
			})
		}
	})
}

// originalDestination is the local address of a connection that is not tracked.
func originalDestination(conn *net.TCPConn) string {
	local := conn.LocalAddr().(*net.TCPAddr)
	address := local.String()
	raw, _ := conn.SyscallConn()
	raw.Control(func(fd uintptr) {
		if local.IP.To4() != nil {
			if got, err := unix.GetsockoptIPv6Mreq(int(fd), unix.SOL_IP, unix.SO_ORIGINAL_DST); err == nil {
				b := got.Multiaddr
				address = netip.AddrPortFrom(netip.AddrFrom4([4]byte(b[4:8])), uint16(b[2])<<8|uint16(b[3])).String()
			}
		} else if got, err := unix.GetsockoptIPv6MTUInfo(int(fd), unix.SOL_IPV6, unix.SO_ORIGINAL_DST); err == nil {
			b := native(uint32(got.Addr.Port))
			address = netip.AddrPortFrom(netip.AddrFrom16(got.Addr.Addr), uint16(b[0])<<8|uint16(b[1])).String()
		}
	})
	return address
}

// caller is a process in a namespace.
type caller struct {
	in             *namespace
	user, priority int
}

func (c caller) dial(address string) (net.Conn, error) { return c.dialFrom(0, address) }

func (c caller) dialFrom(sourcePort int, address string) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: time.Minute, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PRIORITY, c.priority) })
	}}
	if sourcePort != 0 {
		dialer.LocalAddr = &net.TCPAddr{Port: sourcePort}
	}
	err = c.in.do(func() error {
		if err := unix.Setfsuid(c.user); err != nil {
			return err
		}
		conn, err = dialer.Dial("tcp", address)
		return err
	})
	return conn, err
}

// call returns the name of the server that answers for an address, or "refused".
func (c caller) call(address string) string { return c.callFrom(0, address) }

func (c caller) callFrom(sourcePort int, address string) string {
	conn, err := c.dialFrom(sourcePort, address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return "refused"
	}
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	greeting, _ := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSuffix(greeting, " "+address+"\n")
}

// startCall begins a call to port 80, and returns when it has ended or is waiting for an answer to its SYN.
func (c caller) startCall(address string) <-chan string {
	answer := make(chan string, 1)
	go func() { answer <- c.call(address) }()
	for synSent := false; !synSent && len(answer) == 0; time.Sleep(5 * time.Millisecond) {
		must.OK(c.in.t, c.in.do(func() error {
			sockets, err := os.ReadFile("/proc/thread-self/net/tcp")
			synSent = strings.Contains(string(sockets), ":0050 02 ")
			return err
		}))
	}
	return answer
}
