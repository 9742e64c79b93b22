//go:build e2e

package mesh

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// parallel runs a subtest beside the others.
func (s *site) parallel(name string, test func(*site)) {
	s.Parallel(name, func(view *world.World) { test(&site{World: view, outside: s.outside}) })
}

const uploadSize = 12_000_000

// readSlowly reads at about 2 MB/s, and fails unless it gets the whole upload.
func readSlowly(r io.Reader) error {
	var total int64
	for {
		n, err := io.CopyN(io.Discard, r, 200_000)
		total += n
		if err == io.EOF && total == uploadSize {
			return nil
		}
		if err != nil {
			return fmt.Errorf("after %d of %d bytes: %w", total, uploadSize, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func TestWhatAProgramSentArrivesAfterItsExit(t *testing.T) {
	s := newSite(t, west)
	upload := func(host string, port int) []string {
		return []string{"--", "bash", "-c", fmt.Sprintf("head -c %d /dev/zero >/dev/tcp/%s/%d", uploadSize, host, port)}
	}
	accept := func(s *site, l net.Listener, err error) func() net.Conn {
		s.Must(err)
		s.Cleanup(func() { _ = l.Close() })
		return func() net.Conn {
			s.Must(l.(*net.TCPListener).SetDeadline(time.Now().Add(s.Patience)))
			conn, err := l.Accept()
			s.Must(err)
			s.Cleanup(func() { _ = conn.Close() })
			s.Must(conn.SetDeadline(time.Now().Add(s.Patience)))
			return conn
		}
	}
	caller := func(s *site) *world.Workload { return s.NewMachine("west").AsCaller("shop/backup") }

	s.parallel("an upload to the outside", func(s *site) {
		l, err := s.outside.Listen("tcp", ":9100")
		next := accept(s, l, err)
		p := caller(s).Run("sender", append([]string{"--mesh"}, upload(s.outside.Address(), 9100)...)...)
		s.Must(readSlowly(next()))
		p.AwaitExit("exit status 0")
	})
	s.parallel("an upload to another sidecar", func(s *site) {
		server := s.NewMachine("west").As("shop/store").Program("--mesh", "--service", "shop/store", "--port", "9000", "--check", "none")
		l, err := server.Listen("tcp", ":9000")
		next := accept(s, l, err)
		server.AwaitRegistration("shop/store")
		p := caller(s).Run("sender", append([]string{"--mesh"}, upload("store.shop.svc.clusterset.local", 9000)...)...)
		s.Must(readSlowly(next()))
		p.AwaitExit("exit status 0")
	})
	s.parallel("the last response of a server", func(s *site) {
		serve := fmt.Sprintf(`import socket; socket.create_server(("", 9000)).accept()[0].sendall(bytes(%d))`, uploadSize)
		m := s.NewMachine("west").As("shop/once")
		p := m.Run("server", "--mesh", "--service", "shop/once", "--port", "9000", "--check", "none", "--", "python3", "-c", serve)
		client := s.NewMachine("west")
		var conn net.Conn
		p.Await("the server", func() (err error) {
			conn, err = client.DialContext(s.Context(), "tcp", m.Address()+":9000")
			return err
		})
		defer conn.Close()
		s.Must(conn.SetDeadline(time.Now().Add(s.Patience)))
		s.Must(readSlowly(conn))
		p.AwaitExit("exit status 0")
	})
	s.parallel("a receiver that does not read is reset", func(s *site) {
		l, err := s.outside.Listen("tcp", ":9101")
		next := accept(s, l, err)
		send := fmt.Sprintf("head -c 1000000 /dev/zero >/dev/tcp/%s/9101", s.outside.Address())
		p := caller(s).Run("sender", "--mesh", "--stop-timeout", "1s", "--", "bash", "-c", send)
		conn := next()
		p.AwaitExit("exit status 1")
		s.Must(p.Says("could not deliver"))
		if n, err := io.Copy(io.Discard, conn); !errors.Is(err, syscall.ECONNRESET) {
			s.Errorf("expected a reset, found %d bytes and the error %v", n, err)
		}
	})
	s.parallel("a request that the program has given up is no failure", func(s *site) {
		m, silent := caller(s), s.NewMachine("west")
		m.CutFrom(silent)
		m.Exec(m.RunArgs("--mesh", "--", "sh", "-c", "curl --max-time 0.5 "+silent.URL(80)+"; true")...).OK(s)
	})
}

func TestAProgramRunsAsItWouldWithoutTheCommand(t *testing.T) {
	s := newSite(t, west)
	s.parallel("in a terminal", func(s *site) { usesTerminal(s, "") })
	s.parallel("in a pipeline", func(s *site) { usesTerminal(s, " | (trap '' INT; cat)") })
	s.parallel("in a container with a terminal", func(s *site) {
		m := s.NewMachine("west").As("shop/container")
		sh := m.Terminal()
		container := []string{"exec", "unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "setsid", "--ctty"}
		flags := []string{"--service", "shop/container", "--port", "80", "--check", "command:false", "--", "bash", s.File("repl", repl)}
		sh.Enter(slices.Concat(container, m.RunArgs(flags...))...)
		sh.AwaitOutput("ready")
		sh.Type("one\n")
		sh.AwaitOutput("program read one")
		sh.Type(world.CtrlZ) // there is no shell that could continue it
		sh.Type("two\n")
		sh.AwaitOutput("program read two")
	})
	s.parallel("Ctrl-C ends the script that has started it", func(s *site) {
		m := s.NewMachine("west").AsCaller("shop/person")
		sh := m.Terminal()
		run := world.Quote(m.RunArgs("--mesh", "--", "sh", "-c", "echo ready; exec sleep 100")...)
		sh.Enter("bash", s.File("script", run+"\nexit 5\n"))
		sh.AwaitOutput("ready")
		sh.Type(world.CtrlC)
		sh.Type("echo code $?\n")
		sh.AwaitOutput("code 130")
	})
	s.parallel("a server that has left the process group gets time to stop", func(s *site) {
		const wrapper = `setsid sh -c 'trap "sleep 0.5; echo finished; exit" TERM; echo started; while :; do sleep 0.05; done' & wait`
		p := s.NewMachine("west").AsCaller("shop/wrapped").Run("wrapper", "--mesh", "--", "sh", "-c", wrapper)
		p.AwaitOutput("started")
		p.Signal(syscall.SIGTERM)
		p.AwaitExit("signal: terminated")
		s.Must(p.Says("finished"))
	})
	s.parallel("a daemon gets a hint", func(s *site) {
		m := s.NewMachine("west").AsCaller("shop/daemon")
		if got := m.Exec(m.RunArgs("--mesh", "--", "setsid", "--fork", "sleep", "100")...).OK(s); !strings.Contains(got.Err, "foreground") {
			s.Errorf("expected a hint, found %q", got.Err)
		}
	})
	s.parallel("a unit waits for its address", func(s *site) {
		m := s.NewMachine("west")
		const late = "192.0.2.7"
		wl := m.WithToken("shop/late", "--service", "shop/late", "--cidr", late)
		manager, err := net.ListenPacket("unixgram", s.Path("notify"))
		s.Must(err)
		defer manager.Close()
		cmd := m.Command(wl.RunArgs("--mesh", "--service", "shop/late", "--port", "80", "--check", "none", "--", "sleep", "100")...)
		cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+manager.LocalAddr().String())
		p := m.Launch("unit", cmd)
		p.AwaitOutput("has no address")
		m.Exec("ip", "address", "add", late+"/32", "dev", "lo").OK(s)
		p.Await("the registration", func() error { return p.Says("endpoint=" + late) })
	})
	s.parallel("a hung Envoy is replaced", func(s *site) {
		program := s.NewMachine("west").AsCaller("shop/frontend").Program("--mesh")
		envoy := program.SidecarPID()
		if envoy == 0 {
			s.Fatal("found no Envoy")
		}
		if name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", envoy)); string(name) != "envoy\n" {
			s.Errorf("ps shows Envoy as %q", name)
		}
		s.Must(syscall.Kill(envoy, syscall.SIGSTOP))
		s.Await("Envoy to be killed", func() error { return hasEnded(envoy) })
		s.AwaitAnswer(program.Get(s.outside.URL(80)), "outside")
	})
}

// repl survives Ctrl-C, and reads from the terminal as a password prompt does.
const repl = `
trap 'echo interrupted' INT
echo ready
while [ "$line" != quit ]; do
	read -r line </dev/tty && echo "program read $line" || sleep 0.1
done
exit 3`

func usesTerminal(s *site, pipeline string) {
	m := s.NewMachine("west").AsCaller("shop/person")
	sh := m.Terminal()
	sh.Type("set -o pipefail; " + world.Quote(m.RunArgs("--mesh", "--stop-timeout", "1ms", "--", "bash", s.File("repl", repl))...))
	sh.Type(pipeline + "\n")
	sh.AwaitOutput("ready")
	sh.Type("one\n")
	sh.AwaitOutput("program read one")
	sh.Type(world.CtrlC)
	sh.AwaitOutput("interrupted")
	sh.Type("two\n")
	sh.AwaitOutput("program read two")
	sh.Type(world.CtrlZ)
	sh.AwaitOutput("Stopped")
	sh.Type("echo shell read $((1 + 2))\n")
	sh.AwaitOutput("shell read 3")
	sh.Type("fg; echo code $?\nfour\n")
	sh.AwaitOutput("program read four")
	sh.Type("quit\n")
	sh.AwaitOutput("code 3")
}
