package capture

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/test/support/must"
)

func port(number int) string { return fmt.Sprint(":", number) }

func TestEachConnectionReachesItsListener(t *testing.T) {
	for _, kernel := range []features{fallbacks()[0], likeCOS, {socket: true, sets: true, fib: true}, likeTalos, {}} {
		t.Run(fmt.Sprintf("%+v", kernel), func(t *testing.T) {
			t.Parallel()
			pod, peer := connectedNamespaces(t)
			must.OK(t, install(Config{
				ExcludeInboundPorts:     []uint16{81, 83},
				ExcludeOutboundPorts:    []uint16{82},
				ExcludeOutboundNetworks: []netip.Prefix{netip.MustParsePrefix("192.0.2.128/25"), netip.MustParsePrefix("2001:db8::100/120")},
				Namespace:               pod.path(),
			}, kernel))
			pod.serve("outbound", port(sidecar.OutboundPort))
			pod.serve("inbound", port(sidecar.InboundPort))
			pod.serve("status", port(sidecar.StatusPort))
			pod.serve("probes", port(sidecar.ProbePort))
			pod.serve("private", "127.0.0.1:90")
			for _, number := range []int{80, 81, 82} {
				pod.serve("program", port(number))
				peer.serve("peer", port(number))
			}
			refusedWith := map[bool]string{true: "refused", false: "inbound"}
			program, remote := caller{in: pod, user: 1000}, caller{in: peer}
			envoy, lastHop := caller{in: pod, user: sidecar.User}, caller{pod, sidecar.User, sidecar.ProgramPriority}
			for _, at := range []struct{ own, loopback, peer, excluded string }{
				{"192.0.2.1", "127.0.0.1", "192.0.2.2", "192.0.2.130"},
				{"[2001:db8::1]", "[::1]", "[2001:db8::2]", "[2001:db8::130]"},
			} {
				for i, c := range []struct {
					from     caller
					to, want string
				}{
					{program, at.peer + ":80", "outbound"},
					{program, at.peer + ":81", "outbound"},
					{caller{in: pod}, at.peer + ":80", "outbound"},
					{caller{pod, 1000, sidecar.ProgramPriority}, at.peer + ":80", "outbound"},
					{program, at.peer + ":82", "peer"},
					{program, at.excluded + ":80", "peer"},
					{program, at.own + ":80", "program"},
					{program, at.loopback + ":80", "program"},
					{program, at.own + ":99", "refused"},
					{program, at.loopback + port(sidecar.OutboundPort), "refused"},
					{program, at.own + port(sidecar.InboundPort), "refused"},
					{envoy, at.peer + ":80", "peer"},
					{envoy, at.own + ":80", "inbound"},
					{envoy, at.own + ":81", "program"},
					{envoy, at.own + ":99", refusedWith[kernel.rewrite]},
					{envoy, at.own + ":90", refusedWith[kernel.rewrite]},
					{envoy, at.loopback + ":80", "program"},
					{envoy, at.own + port(sidecar.InboundPort), "refused"},
					{lastHop, at.own + ":80", "program"},
					{lastHop, at.own + port(sidecar.OutboundPort), "refused"},
					{remote, at.own + ":80", "inbound"},
					{remote, at.own + ":82", "inbound"},
					{remote, at.own + ":81", "program"},
					{remote, at.own + ":83", "refused"},
					{remote, at.own + ":99", refusedWith[kernel.socket]},
					{remote, at.own + ":90", refusedWith[kernel.socket]},
					{remote, at.own + port(sidecar.StatusPort), "status"},
					{remote, at.own + port(sidecar.ProbePort), "probes"},
					{remote, at.own + port(sidecar.InboundPort), "refused"},
					{remote, at.own + port(sidecar.OutboundPort), "refused"},
				} {
					if got := c.from.call(c.to); got != c.want {
						t.Errorf("case %d, user %d to %s: got %q, want %q", i, c.from.user, c.to, got, c.want)
					}
				}
			}
		})
	}
}

func TestACallWaitsForTheSidecarToListen(t *testing.T) {
	t.Parallel()
	pod, _ := connectedNamespaces(t)
	must.OK(t, Install(Config{Namespace: pod.path()}))
	answer := caller{in: pod}.startCall("192.0.2.2:80")
	pod.serve("outbound", port(sidecar.OutboundPort))
	if got := <-answer; got != "outbound" {
		t.Errorf("got %q, want the outbound listener", got)
	}
}

func TestReplacingTheTableKeepsConnectionsAndRemovingItEndsCapture(t *testing.T) {
	t.Parallel()
	pod, peer := connectedNamespaces(t)
	program := caller{in: pod}
	pod.serve("outbound", port(sidecar.OutboundPort))
	peer.serve("peer", ":80")
	peer.serve("peer", ":1000")
	must.OK(t, Remove(pod.path()))
	must.OK(t, pod.do(func() error { return Install(Config{}) }))
	conn, err := program.dial("192.0.2.2:1000")
	must.OK(t, err)
	defer conn.Close()

	largest := Config{Namespace: pod.path()}
	for i := range MaxPorts {
		largest.ExcludeInboundPorts = append(largest.ExcludeInboundPorts, uint16(1000+i))
	}
	largest.ExcludeOutboundPorts = largest.ExcludeInboundPorts
	for i := range MaxNetworks {
		largest.ExcludeOutboundNetworks = append(largest.ExcludeOutboundNetworks, netip.MustParsePrefix(fmt.Sprintf("2001:db8:%d::/48", i+1)))
	}
	must.OK(t, Install(largest))
	fmt.Fprintln(conn, "still open")
	lines := bufio.NewScanner(conn)
	lines.Scan() // the greeting
	if !lines.Scan() || lines.Text() != "still open" {
		t.Errorf("the open connection returned %q, %v", lines.Text(), lines.Err())
	}
	if got := program.call("192.0.2.2:1000") + " " + program.call("192.0.2.2:80"); got != "peer outbound" {
		t.Errorf("with the new table: got %q", got)
	}
	before, _ := Present(pod.path())
	must.OK(t, Remove(pod.path()))
	if after, err := Present(pod.path()); !before || after || err != nil {
		t.Errorf("the table is present before Remove: %t, and after: %t, %v", before, after, err)
	}
	if got := program.call("192.0.2.2:80"); got != "peer" {
		t.Errorf("without a table: got %q", got)
	}
}

func TestWaitReturnsOnlyOnceTheTableIsThere(t *testing.T) {
	t.Parallel()
	pod := newNamespace(t)
	wait := func(limit time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		return pod.do(func() error { return errors.Join(dropPrivileges(), Wait(ctx)) })
	}
	if err := wait(150 * time.Millisecond); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("without a table: got %v", err)
	}
	done := make(chan error)
	go func() { done <- wait(time.Minute) }()
	must.OK(t, Install(Config{Namespace: pod.path()}))
	must.OK(t, <-done)
}

func TestInstallNamesTheMissingCapability(t *testing.T) {
	err := newNamespace(t).do(func() error { return errors.Join(dropPrivileges(), Install(Config{})) })
	if err == nil || !strings.Contains(err.Error(), "NET_ADMIN") {
		t.Errorf("got %v", err)
	}
}

// A FIN without a connection is invalid. Without the table the pod answers it with a reset.
func TestInvalidPacketsGetNoReset(t *testing.T) {
	t.Parallel()
	pod, peer := connectedNamespaces(t)
	var raw net.Conn
	must.OK(t, peer.do(func() (err error) {
		raw, err = net.Dial("ip6:tcp", "2001:db8::1")
		return err
	}))
	defer raw.Close()
	socket, _ := raw.(*net.IPConn).SyscallConn()
	socket.Control(func(fd uintptr) { must.OK(t, unix.SetsockoptInt(int(fd), unix.SOL_IPV6, unix.IPV6_CHECKSUM, 16)) })
	must.OK(t, raw.SetDeadline(time.Now().Add(time.Minute)))
	const fin, syn = 1, 2
	firstResetFrom := func() byte {
		for _, packet := range []struct{ port, flags byte }{{80, fin}, {81, syn}} {
			_, err := raw.Write([]byte{0: 200, 3: packet.port, 12: 5 << 4, 13: packet.flags, 19: 0})
			must.OK(t, err)
		}
		answers := make([]byte, 100)
		_, err := raw.Read(answers)
		must.OK(t, err)
		return answers[1]
	}
	must.OK(t, Install(Config{Namespace: pod.path()}))
	if got := firstResetFrom(); got != 81 {
		t.Errorf("with the table, port %d answered first", got)
	}
}

// dropPrivileges removes all capabilities from the calling thread.
func dropPrivileges() error {
	var none [2]unix.CapUserData
	return unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0])
}

// Remove ends the capture of a network namespace, if there is one. An empty path means the caller's namespace.
func Remove(namespace string) error {
	err := transact(namespace, func(conn *nftables.Conn) error {
		deleteTable(conn, tableName)
		return nil
	})
	return explain("removing", err)
}

func TestInstallExemptsOnlyTheConfiguredUser(t *testing.T) {
	t.Parallel()
	const user = 1000659999
	pod, peer := connectedNamespaces(t)
	must.OK(t, Install(Config{Namespace: pod.path(), User: user}))
	pod.serve("outbound", port(sidecar.OutboundPort))
	peer.serve("peer", port(80))
	for from, want := range map[caller]string{{in: pod, user: user}: "peer", {in: pod, user: sidecar.User}: "outbound"} {
		if got := from.call("192.0.2.2:80"); got != want {
			t.Errorf("user %d: got %q, want %q", from.user, got, want)
		}
	}
}

// The kernels of GKE's Container-Optimized OS, and of Talos up to 1.12.
var likeCOS, likeTalos = features{socket: true, rewrite: true, sets: true}, features{sets: true, fib: true}

func TestGapsAreVisibleWithoutPrivileges(t *testing.T) {
	t.Parallel()
	for kernel, want := range map[features][]Gap{fallbacks()[0]: nil, likeCOS: {withoutFIB}, likeTalos: {withoutSocket}, {}: AllGaps()} {
		if !slices.Contains(fallbacks(), kernel) {
			t.Errorf("%+v is never offered", kernel)
		}
		pod := newNamespace(t)
		must.OK(t, install(Config{Namespace: pod.path()}, kernel))
		var got []Gap
		must.OK(t, pod.do(func() (err error) {
			if err = dropPrivileges(); err == nil {
				got, err = Gaps(t.Context())
			}
			return err
		}))
		if !slices.Equal(got, want) {
			t.Errorf("%+v: got %v, want %v", kernel, got, want)
		}
	}
}

func TestTheRulesForAKernelUseOnlyWhatItHas(t *testing.T) {
	t.Parallel()
	for _, kernel := range []features{fallbacks()[0], likeCOS, likeTalos} {
		pod := newNamespace(t)
		must.OK(t, install(Config{Namespace: pod.path()}, kernel))
		var used features
		must.OK(t, transact(pod.path(), func(conn *nftables.Conn) error {
			chains, err := conn.ListChains()
			for _, chain := range chains {
				rules, _ := conn.GetRules(chain.Table, chain) // the library cannot read every expression back
				for _, rule := range rules {
					for _, e := range rule.Exprs {
						_, fib := e.(*expr.Fib)
						used.fib = used.fib || fib
					}
				}
				used.socket = used.socket || chain.Name == "listeners"
				used.rewrite = used.rewrite || chain.Name == "own_listener"
				used.sets = used.sets || chain.Name == "openings_input"
			}
			return err
		}))
		if used != kernel {
			t.Errorf("the rules for %+v use %+v", kernel, used)
		}
	}
}
