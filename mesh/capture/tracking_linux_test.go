package capture

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/test/support/must"
)

func TestAHalfClosedCallOutlastsTheKernelsTimeout(t *testing.T) {
	t.Parallel()
	pod, _ := connectedNamespaces(t)
	must.OK(t, Install(Config{Namespace: pod.path()}))
	must.OK(t, pod.do(func() error {
		return os.WriteFile("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait", []byte("1"), 0)
	}))
	accept := pod.listenAsSidecar(port(sidecar.OutboundPort))
	program, err := caller{in: pod, user: 1000}.dial("192.0.2.2:80")
	must.OK(t, err)
	defer program.Close()
	envoy, err := accept(time.Minute)
	must.OK(t, err)
	must.OK(t, program.(*net.TCPConn).CloseWrite())
	time.Sleep(1500 * time.Millisecond)
	fmt.Fprint(envoy, "late")
	must.OK(t, program.SetDeadline(time.Now().Add(10*time.Second)))
	_, err = io.ReadFull(program, make([]byte, len("late")))
	must.OK(t, err)
}

const reusedPort = 40000

// getReset opens a connection from [reusedPort] that its server resets. Linux then keeps tracking it for a while.
func (c caller) getReset(server *namespace, address string) {
	t := server.t
	var listener net.Listener
	must.OK(t, server.do(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	defer listener.Close()
	conn, err := c.dialFrom(reusedPort, address)
	must.OK(t, err)
	defer conn.Close()
	accepted, err := listener.Accept()
	must.OK(t, err)
	must.OK(t, accepted.(*net.TCPConn).SetLinger(0))
	must.OK(t, accepted.Close())
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Fatalf("expected a reset, got %v", err)
	}
}

func TestACallFromTheSourcePortOfAResetConnectionIsCaptured(t *testing.T) {
	t.Parallel()
	const address = "192.0.2.2:80"
	pod, peer := connectedNamespaces(t)
	must.OK(t, Install(Config{Namespace: pod.path()}))
	caller{in: pod, user: sidecar.User}.getReset(peer, address)
	pod.serve("outbound", port(sidecar.OutboundPort))
	peer.serve("peer", address)
	if got := (caller{in: pod, user: 1000}).callFrom(reusedPort, address); got != "outbound" {
		t.Errorf("got %q, want the outbound listener", got)
	}
}

func TestANeighbourDoesNotReachAProgramFromTheSourcePortOfAResetConnection(t *testing.T) {
	t.Parallel()
	const address = "[2001:db8::1]:8080"
	machine, _, _ := capturedProgram(t)
	machine.up("lo", "2001:db8::1/128")
	healthCheck := caller{in: machine, priority: sidecar.ProgramPriority}
	healthCheck.getReset(machine, address)
	machine.serve("program", address)
	if got := (caller{in: machine, user: 1000}).callFrom(reusedPort, address); got != "refused" {
		t.Errorf("got %q, want a refusal", got)
	}
}

func TestAConnectionInTimeWaitDoesNotLetACallerAroundTheSidecar(t *testing.T) {
	t.Parallel()
	const address = "[2001:db8::1]:8080"
	machine, peer := connectedNamespaces(t)
	var listener net.Listener
	must.OK(t, machine.do(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	remote := caller{in: peer}
	conn, err := remote.dialFrom(reusedPort, address)
	must.OK(t, err)
	accepted, err := listener.Accept()
	must.OK(t, err)
	must.OK(t, errors.Join(accepted.Close(), listener.Close()))
	_, err = io.ReadAll(conn)
	must.OK(t, errors.Join(err, conn.Close()))

	captureProgram(machine)
	machine.serve("program", address)
	if got := remote.callFrom(reusedPort, address); got != "refused" { // the sidecar does not listen
		t.Errorf("got %q, want a refusal", got)
	}
}

func TestTheUntrackedConnectionsOfAPodWaitUntilTheyCanBeCaptured(t *testing.T) {
	t.Parallel()
	pod, peer := connectedNamespaces(t)
	must.OK(t, Install(Config{Namespace: pod.path(), ExcludeInboundPorts: []uint16{81}, ExcludeOutboundPorts: []uint16{81}}))
	pod.serve("outbound", port(sidecar.OutboundPort))
	pod.serve("inbound", port(sidecar.InboundPort))
	for _, number := range []int{80, 81} {
		pod.serve("program", port(number))
		peer.serve("peer", port(number))
	}
	pod.nft(`table inet raw {
		chain output { type filter hook output priority raw; notrack; }
		chain prerouting { type filter hook prerouting priority raw; notrack; }
	}`)
	program, remote := caller{in: pod, user: 1000}, caller{in: peer}
	if got := program.call("192.0.2.2:81") + " " + remote.call("192.0.2.1:81"); got != "peer program" {
		t.Errorf("the excluded ports lead to %q", got)
	}
	outbound := program.startCall("192.0.2.2:80")
	inbound := remote.startCall("192.0.2.1:80")
	pod.nft("delete table inet raw")
	if got := <-outbound + " " + <-inbound; got != "outbound inbound" {
		t.Errorf("the calls have reached %q, want the sidecar's listeners", got)
	}
}
