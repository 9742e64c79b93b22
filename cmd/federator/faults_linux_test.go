package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	mdns "github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// injector breaks one dependency of the agent that runs in a sandbox, for TestAgentSurvivesFaultsOfItsDependencies. It returns
// the function that repairs the fault. Many repair functions first wait for proof that the fault has affected the agent.
type injector = func(*sandbox) (repair func())

// hide renames a file or directory, so that the agent does not find it.
func hide(name string) injector {
	return func(s *sandbox) func() {
		must.OK(s, os.Rename(name, name+".hidden"))
		return func() { must.OK(s, os.Rename(name+".hidden", name)) }
	}
}

// remove deletes files that the agent must create again by itself.
func remove(names ...string) injector {
	return func(s *sandbox) func() {
		for _, name := range names {
			must.OK(s, os.RemoveAll(name))
		}
		return func() {}
	}
}

// blockOpen takes a lease on a file. Opening it then blocks, as on a hung network file system.
func blockOpen(name string) injector {
	return func(s *sandbox) func() {
		f, err := os.OpenFile(name, os.O_RDWR, 0)
		must.OK(s, err)
		await.True(s, sandboxTimeout, "the lease is granted", func() bool {
			_, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
			if err != nil && err != unix.EAGAIN {
				s.Skip("this file system has no leases:", err)
			}
			return err == nil
		})
		must.OK(s, os.Chtimes(name, time.Now(), time.Now())) // makes the agent read it
		return func() { must.OK(s, f.Close()) }
	}
}

// reloading injects a fault, and then makes the agent reload its configuration.
func reloading(inject injector) injector {
	return func(s *sandbox) func() {
		repair := inject(s)
		must.OK(s, s.agent.Process.Signal(syscall.SIGHUP))
		return repair
	}
}

// withoutNotifySocket deletes the socket on which the agent reports its readiness to systemd.
func withoutNotifySocket(s *sandbox) func() {
	must.OK(s, s.notify.Close())
	must.OK(s, os.Remove("notify"))
	return func() {
		await.True(s, sandboxTimeout, "the agent is ready", func() bool {
			status, _ := s.get("/readyz")
			return status == 200
		})
		s.listenForNotifications()
		s.readNotifications()
	}
}

// withFullNotifySocket replaces systemd's notification socket with a socket that is not read, and fills its queue.
func withFullNotifySocket(s *sandbox) func() {
	withoutNotifySocket(s)
	s.listenForNotifications()
	for sent := 1; sent > 0; { // the socket's queue may be longer than one sender's buffer
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		must.OK(s, err)
		for sent = 0; unix.Sendto(fd, []byte("x"), 0, &unix.SockaddrUnix{Name: "notify"}) == nil; {
			sent++
		}
		must.OK(s, unix.Close(fd))
	}
	return s.readNotifications
}

// withoutDescriptors keeps the agent from opening files, and then edits the services file. After the repair, the agent must read
// the file without a further change event.
func withoutDescriptors(s *sandbox) func() {
	var before unix.Rlimit
	must.OK(s, unix.Prlimit(s.agent.Process.Pid, unix.RLIMIT_NOFILE, nil, &before))
	must.OK(s, unix.Prlimit(s.agent.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: before.Max}, nil))
	s.writeServices(endpointA, endpointC)
	return func() {
		await.True(s, sandboxTimeout, "the services file cannot be read", func() bool {
			return strings.Contains(s.stderr.text(), "open services.yaml")
		})
		must.OK(s, unix.Prlimit(s.agent.Process.Pid, unix.RLIMIT_NOFILE, &before, nil))
		s.awaitAnswer(endpointA, endpointC)
	}
}

// withoutSourcePorts shrinks the ephemeral port range to one port and occupies it, so that health checks cannot connect.
func withoutSourcePorts(s *sandbox) func() {
	const setting = "/proc/sys/net/ipv4/ip_local_port_range" // of the sandbox's network namespace
	release := takePort("20000")(s)
	if err := os.WriteFile(setting, []byte("20000 20000"), 0); err != nil {
		s.Skip("the range of source ports cannot be set:", err)
	}
	return func() {
		await.True(s, sandboxTimeout, "check reports the local errors", func() bool {
			out, _, _ := runCLI(s.T, "", "check", "--socket", "run/s")
			return strings.Contains(out, "health-checks-blocked")
		})
		must.OK(s, os.WriteFile(setting, []byte("32768 60999"), 0))
		release()
	}
}

func takePort(port string) injector {
	return func(s *sandbox) func() {
		l, err := net.Listen("tcp4", ":"+port)
		must.OK(s, err)
		return func() { must.OK(s, l.Close()) }
	}
}

// outage is longer than the five seconds after which a replica gives up a lost address.
const outage = 10 * time.Second

// withoutAddress leaves the machine with the address of its second interface.
func withoutAddress(s *sandbox) func() {
	s.ip("address del " + ownAddress + "/24 dev eth0")
	return func() {
		await.True(s, sandboxTimeout, "the agent says that its address is gone", func() bool {
			_, text := s.get("/readyz")
			return strings.Contains(text, ownAddress)
		})
		for end := time.Now().Add(outage); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
			if answer(otherAddress) != nil {
				s.Fatal("DNS has moved to the other interface")
			}
		}
		s.ip("address add " + ownAddress + "/24 dev eth0")
	}
}

// withAnotherAddress replaces the machine's address, as a rogue DHCP server would. The replica must move to the new address, and
// move back when its original address returns.
func withAnotherAddress(s *sandbox) func() {
	const temporary = "192.168.7.7"
	s.ip("address del "+ownAddress+"/24 dev eth0", "address add "+temporary+"/24 dev eth0")
	return func() {
		await.True(s, sandboxTimeout, "the replica has moved", func() bool {
			stored, _ := os.ReadFile("data/replica.json")
			return answer(temporary) != nil && strings.Contains(string(stored), temporary)
		})
		s.ip("address add " + ownAddress + "/24 dev eth0")
	}
}

func withoutNetwork(s *sandbox) func() {
	s.ip("link set eth0 down", "route del local "+endpointNet+" dev lo")
	return func() { s.ip("route add local "+endpointNet+" dev lo", "link set eth0 up") }
}

const ownName = "a.agent.test"

func answerNow(w mdns.ResponseWriter, query *mdns.Msg) {
	reply := new(mdns.Msg).SetReply(query)
	reply.RecursionAvailable = true
	if q := query.Question[0]; q.Qtype == mdns.TypeA {
		reply.Answer = []mdns.RR{&mdns.A{Hdr: mdns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass}, A: net.ParseIP(ownAddress)}}
	}
	_ = w.WriteMsg(reply)
}

func answerLate(w mdns.ResponseWriter, query *mdns.Msg) {
	time.Sleep(500 * time.Millisecond)
	answerNow(w, query)
}

func neverAnswer(mdns.ResponseWriter, *mdns.Msg) {}

// resolver gives the replica a host name, and starts a name server with the handler. With a nil handler, no name server runs.
func resolver(handler mdns.HandlerFunc) injector {
	return func(s *sandbox) func() {
		s.write("resolv.conf", "nameserver 127.0.0.1\n")
		if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
			s.Skip("the sandbox cannot have its own mounts:", err)
		}
		if err := unix.Mount("resolv.conf", "/etc/resolv.conf", "", unix.MS_BIND, ""); err != nil {
			s.Skip("the sandbox cannot have its own resolv.conf:", err)
		}
		s.flags = []string{"--peer-address", ownName + ":7443", "--gossip-address", ownName + ":7946"}
		s.memberHost = ownName
		stop := serveNames(s, handler)
		return func() {
			stop()
			s.Cleanup(serveNames(s, answerNow))
		}
	}
}

func serveNames(s *sandbox, handler mdns.HandlerFunc) (stop func()) {
	if handler == nil {
		return func() {}
	}
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	must.OK(s, err)
	started := make(chan struct{})
	server := &mdns.Server{PacketConn: conn, Handler: handler, NotifyStartedFunc: func() { close(started) }}
	go func() { _ = server.ActivateAndServe() }()
	<-started
	return func() { _ = server.Shutdown() }
}

// withPeer adds a replica of another region and sends it a signal.
func withPeer(signal syscall.Signal) injector {
	return func(s *sandbox) func() {
		s.write("invitation", s.federator("token", "create", "--socket", "run/s"))
		s.federator("join", "invitation", "--region", "eu-central", "--cluster", "eu-1", "--name", "b", "--data-dir", "peer",
			"--peer-address", otherAddress+":7443", "--gossip-address", otherAddress+":7946")
		s.write("none.yaml", "services: []\n")
		flags := []string{"--data-dir", "peer", "--http", "off", "--services", "none.yaml"}
		peerLog := newOutputPipe(s)
		s.Cleanup(func() {
			if s.Failed() {
				s.Log("the other replica's log:\n", peerLog.text())
			}
		})
		peer := s.agentCommand(flags...)
		peer.Stderr = peerLog.writer
		silent := func() float64 { return s.metric("federator_gossip_region_silent", "eu-central") }
		must.OK(s, peer.Start())
		await.True(s, sandboxTimeout, "the other region answers", func() bool {
			return s.metric("federator_gossip_rtt_seconds", "eu-central") > 0 && silent() == 0
		})
		must.OK(s, peer.Process.Signal(signal))
		await.True(s, sandboxTimeout, "the other region is silent", func() bool { return silent() == 1 })
		return func() {
			if signal == syscall.SIGKILL {
				_ = peer.Wait()
				peer = s.agentCommand(flags...)
				peer.Stderr = peerLog.writer
				must.OK(s, peer.Start())
			}
			must.OK(s, peer.Process.Signal(syscall.SIGCONT))
			await.True(s, sandboxTimeout, "the other region is back", func() bool { return silent() == 0 })
		}
	}
}

// The arguments of apiServer.
const (
	refusesConnections = false
	acceptsAndHangs    = true
)

// apiServer points the agent at a Kubernetes API server that refuses connections, or that accepts
// them and never answers. The repair proves that the agent keeps trying.
func apiServer(accepts bool) injector {
	return func(s *sandbox) func() {
		s.write("kubeconfig", `{clusters: [{name: c, cluster: {server: "http://127.0.0.1:6443"}}],
contexts: [{name: c, context: {cluster: c}}], current-context: c}`)
		s.write("config.yaml", "leafLifetime: 1m\nkubernetes: {enabled: true, kubeconfig: kubeconfig}\n")
		release := func() {}
		if accepts {
			release = takePort("6443")(s)
		}
		return func() {
			release()
			l, err := net.ListenTCP("tcp4", &net.TCPAddr{Port: 6443})
			must.OK(s, err)
			defer l.Close()
			must.OK(s, l.SetDeadline(time.Now().Add(sandboxTimeout)))
			conn, err := l.Accept()
			must.OK(s, err)
			must.OK(s, conn.Close())
		}
	}
}

func withoutKubeconfig(s *sandbox) func() {
	apiServer(refusesConnections)(s)
	return hide("kubeconfig")(s)
}

// How the agent's disk behaves.
const (
	normalSyncs = iota
	slowSyncs
	blockedSyncs
	failingSyncs
)

// syncs makes the agent's calls of fsync slow, block or fail, depending on mode.
func syncs(mode int32) injector {
	return func(s *sandbox) func() {
		if err := s.disk.err; err != nil {
			s.Skip("the agent's calls of fsync cannot be intercepted:", err)
		}
		s.disk.mode.Store(mode)
		return func() {
			await.True(s, sandboxTimeout, "the agent has used the disk", func() bool { return s.disk.held.Load() > 0 })
			s.disk.mode.Store(normalSyncs)
		}
	}
}

// syncFilter simulates the disk: it decides when and how the agent's calls of fsync and
// fdatasync return. See seccomp_unotify(2).
type syncFilter struct {
	mode atomic.Int32
	held atomic.Int32 // the calls that were not passed on at once
	err  error        // why the filter could not be installed
}

// install applies the filter to the calling thread, and so to the process that it starts next.
func (f *syncFilter) install(ctx context.Context) {
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the number of the call
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	filter := unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&filter)))
	if errno != 0 {
		f.err = fmt.Errorf("seccomp: %w", errno)
		return
	}
	go f.serve(ctx, fd)
}

// serve answers the calls until the agent has exited or ctx ends.
func (f *syncFilter) serve(ctx context.Context, fd uintptr) {
	defer unix.Close(int(fd))
	for ctx.Err() == nil {
		waiting := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, _ = unix.Poll(waiting, 200)
		if waiting[0].Revents&unix.POLLHUP != 0 {
			return
		}
		var call [10]uint64 // struct seccomp_notif, which starts with its ID
		if waiting[0].Revents&unix.POLLIN == 0 {
			continue
		}
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&call))); errno != 0 {
			continue
		}
		response := struct { // struct seccomp_notif_resp: the call returns without reaching the real disk
			id, value    uint64
			errno, flags int32
		}{id: call[0], errno: -int32(f.outcome())}
		_, _, _ = unix.Syscall(unix.SYS_IOCTL, fd, unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&response)))
	}
}

// outcome delays one call as the mode requires, and returns its error number, or 0 for success.
func (f *syncFilter) outcome() syscall.Errno {
	mode := f.mode.Load()
	if mode != normalSyncs {
		f.held.Add(1)
	}
	switch mode {
	case slowSyncs:
		time.Sleep(200 * time.Millisecond)
	case failingSyncs:
		return unix.EIO
	}
	for f.mode.Load() == blockedSyncs {
		time.Sleep(20 * time.Millisecond)
	}
	return 0
}
