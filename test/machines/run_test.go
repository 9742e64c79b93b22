//go:build e2e

package machines

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

const loopback = "127.0.0.0/8"

func TestMachinesRegisterTheirPrograms(t *testing.T) {
	if testing.Short() {
		t.Skip("starts many processes; run without -short")
	}
	empty := world.OnLoopback(t)
	empty.Config = empty.File("config.yaml", "dns: {ttl: 1s}\n")
	w := newSite(empty, world.Region{Name: "west"})
	group := w.groupToken(loopback, 100)
	w.run("a program is withdrawn before it is stopped", func(w site) { withdrawsFirst(w, group) })
	w.run("a draining server is the last resort, and does not wait for clients that have no other", func(w site) { staysTheLastResort(w, group) })
	w.run("only new connections prolong a drain", func(w site) { waitsOnlyForNewConnections(w, group) })
	w.run("a container drains on its stop signal, and stops in time", func(w site) { fitsAContainersStop(w, group) })
	w.run("all connections are closed after the deadline", func(w site) { closesAllAfterTheDeadline(w, group) })
	w.run("a program behaves as it does alone", func(w site) { behavesAsWithoutRun(w, group) })
	w.run("a program gets signals, streams and its exit code, but not the token", func(w site) { passesOn(w, group) })
	w.run("a program that does not stop is killed", func(w site) { killsInTheEnd(w, group) })
	w.run("a server behind a wrapper script gets time to stop", func(w site) { waitsForWrapped(w, group) })
	w.run("a program that starts a daemon gets a hint", func(w site) { hintsAtDaemon(w, group) })
	w.run("a program ends with the command, whatever user it becomes", func(w site) { endsWithCommand(w, group) })
	w.run("a server in a terminal is a job of the shell", func(w site) { isAJob(w, group) })
	w.run("the first process of a container reaps orphans", func(w site) { reapsAsInit(w, group) })
	w.run("register follows a directory", func(w site) { followsDirectory(w, group) })
	w.run("a mistyped token file does not select another identity", refusesMistypedFile)
	w.run("a token limits services and addresses", enforcesScope)
	w.run("one machine of a group can be revoked", revokesOneMachine)
	w.run("a token limits its machines, and can be revoked", enforcesMachines)
}

func withdrawsFirst(w site, group string) {
	manager, err := net.ListenPacket("unixgram", w.Path("notify"))
	w.Must(err)
	defer manager.Close()
	w.Must(manager.SetDeadline(time.Now().Add(patience)))
	ip := w.Address()
	cmd := w.command("run", group, w.serverArgs("shop/web", ip, "--ip", ip, "--drain", "1h")...)
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+manager.LocalAddr().String())
	patient := w.start(ip, cmd)
	usual := w.startServer(group, "shop/web")
	other := w.startServer(group, "shop/web")
	for state := ""; !strings.Contains(state, "READY=1"); {
		buffer := make([]byte, 4096)
		n, _, err := manager.ReadFrom(buffer)
		w.Must(err)
		state = string(buffer[:n])
	}
	w.Must(patient.serves())
	w.answers("shop/web", patient, usual, other)

	began := time.Now()
	usual.Signal(syscall.SIGTERM)
	patient.Signal(syscall.SIGTERM)
	w.answers("shop/web", other)
	usual.AwaitExit("signal: terminated")
	if took := time.Since(began); took < 2*time.Second {
		w.Errorf("expected the program to run for the DNS TTL and a second, found %v", took)
	}
	w.Must(patient.serves())
	patient.Signal(syscall.SIGTERM)
	patient.AwaitExit("signal: terminated")
	if patient.serves() == nil {
		w.Error("expected the program to have ended")
	}
}

// runShell starts a machine whose program is a script.
func runShell(w site, group, service string, flags []string, script ...string) *exec.Cmd {
	args := append([]string{"--service", service, "--port", "80", "--ip", "127.0.0.1"}, flags...)
	return w.command("run", group, append(append(args, "--", "/bin/sh", "-c"), script...)...)
}

func passesOn(w site, group string) {
	secret, err := os.ReadFile(group)
	w.Must(err)
	cmd := runShell(w, string(secret), "shop/job", []string{"--check", "ttl:1h", "--check", "command:! env | grep " + token.Prefix}, `
		trap 'echo got HUP' HUP; trap 'echo got USR1 >&2; exit 7' USR1
		read -r line; echo "input $line, arguments [$1] [$2]"; env
		touch "$FEDERATOR_TTL_FILE"; while :; do sleep 0.05; done`, "sh", "", "--port")
	cmd.Stdin = strings.NewReader("typed\n")
	m := w.start("127.0.0.1", cmd)
	w.answers("shop/job", m)
	m.AwaitOutput("input typed, arguments [] [--port]")
	m.Signal(syscall.SIGHUP)
	m.AwaitOutput("got HUP")
	m.Signal(syscall.SIGUSR1)
	m.AwaitOutput("got USR1")
	m.AwaitExit("exit status 7")
	w.answers("shop/job")
	if output, err := os.ReadFile(m.Log); err != nil || strings.Contains(string(output), token.Prefix) {
		w.Errorf("expected no token in the program's environment, found %v", err)
	}
	w.Exec(w.command("run", group, "--service", "shop/job", "--port", "80", "--", "./missing"), "").Fails(w, 127, "start the program")
	w.Exec(w.command("run", group, "--service", "shop/job", "--port", "80", "python3", "-m", "x"), "").Fails(w, 2, `write "--" before`)
}

func killsInTheEnd(w site, group string) {
	flags := []string{"--check", "command:false", "--drain", "1h", "--stop-signal", "QUIT", "--stop-timeout", "100ms"}
	m := w.start("", runShell(w, group, "shop/stuck", flags, `trap '' QUIT; echo started; sleep 600`))
	m.AwaitOutput("started")
	m.AwaitOutput("waiting for a check to pass")
	m.Signal(syscall.SIGTERM) // it was never registered, so no client needs to move
	m.AwaitExit("exit status 137")
}

func waitsForWrapped(w site, group string) {
	const wrapper = `sh -c 'trap "sleep 0.5; echo finished; exit" TERM; echo started; while :; do sleep 0.05; done'; true`
	flags := []string{"--check", "command:false"}
	m := w.start("", runShell(w, group, "shop/wrapped", flags, wrapper))
	m.AwaitOutput("started")
	m.Signal(syscall.SIGTERM)
	m.AwaitExit("signal: terminated")
	w.Must(m.Says("finished"))

	const stubborn = `sh -c 'trap "" TERM; echo $$ >"$0"; echo started; exec sleep 600' "$0"; true`
	pidFile := w.Path("pid")
	m = w.start("", runShell(w, group, "shop/wrapped", append(flags, "--stop-timeout", "100ms"), stubborn, pidFile))
	m.AwaitOutput("started")
	m.Signal(syscall.SIGTERM)
	m.AwaitOutput("killing")
	w.Await("the server to be killed", func() error { return hasState(pidFile, "Z") })
}

// hasState fails unless the process of a PID file is in a state of ps(1). One that is gone counts as a zombie.
func hasState(pidFile, want string) error {
	pid, err := os.ReadFile(pidFile)
	if err != nil {
		return err
	}
	stat, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/stat")
	if err != nil && want == "Z" || strings.Contains(string(stat), ") "+want+" ") {
		return nil
	}
	return fmt.Errorf("expected the state %s, found %.40q", want, stat)
}

func hintsAtDaemon(w site, group string) {
	got := w.Exec(runShell(w, group, "shop/daemon", []string{"--check", "command:false"}, "setsid true &"), "").OK(w)
	if !strings.Contains(got.Err, "stay in the foreground") {
		w.Errorf("expected a hint, found %q", got.Err)
	}
}

func endsWithCommand(w site, group string) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		w.Skip("needs root on Linux")
	}
	program, child := w.Path("pid"), w.Path("pid")
	m := w.start("", runShell(w, group, "shop/orphan", []string{"--check", "command:false"}, `
		sleep 100 & echo $! >"$1"; echo $$ >"$0"
		exec setpriv --reuid 65534 sh -c 'echo started; exec sleep 100'`, program, child))
	m.AwaitOutput("started")
	m.AwaitOutput("waiting for a check to pass")
	m.Kill()
	w.Await("the program and its child to end", func() error { return errors.Join(hasState(program, "Z"), hasState(child, "Z")) })
}

func isAJob(w site, group string) {
	if runtime.GOOS != "linux" {
		w.Skip("needs Linux")
	}
	pidFile := w.Path("pid")
	run := runShell(w, group, "shop/job-control", []string{"--check", "none", "--drain", "0s"},
		`echo $$ >"$0"; exec sleep 100`, pidFile)
	sh := w.NewMachine("west").Terminal(run.Env...)
	sh.Enter(run.Args...)
	sh.AwaitOutput("msg=registered")
	sh.Type(world.CtrlZ)
	sh.AwaitOutput("Stopped")
	w.Await("the program to stop", func() error { return hasState(pidFile, "T") })
	sh.Enter("fg")
	w.Await("the program to continue", func() error { return hasState(pidFile, "S") })
	sh.Type(world.CtrlC)
	sh.AwaitOutput("msg=withdrawn")
	w.Await("the program to end", func() error { return hasState(pidFile, "Z") })

	run = runShell(w, group, "shop/prompt", []string{"--check", "command:false"},
		`echo pass"word:"; read -r word </dev/tty; echo "got $word"`)
	sh = w.NewMachine("west").Terminal(run.Env...)
	sh.Enter(run.Args...)
	sh.AwaitOutput("password:")
	sh.Type("secret\n")
	sh.AwaitOutput("got secret")
}

func reapsAsInit(w site, group string) {
	run := runShell(w, group, "shop/init", []string{"--check", "none", "--drain", "0s"}, `
		orphan=$(sleep 0.1 >/dev/null & echo $!)
		while [ -e /proc/$orphan ]; do sleep 0.05; done
		trap 'exit 9' TERM; kill -TERM 1; while :; do sleep 0.05; done`)
	w.start("", w.inContainer(run)).AwaitExit("exit status 9")
}

func followsDirectory(w site, group string) {
	dir, up := w.Path("register.d"), w.Path("up")
	w.Must(os.Mkdir(dir, 0o755))
	write := func(name, text string) { w.Must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644)) }
	consul := fmt.Sprintf(`service { name = "db", port = 5432, check { args = ["ls", %q], interval = "100ms", timeout = "1s" } }`, up)
	write("db.yaml", w.Pipe(consul, "services", "convert", "--from", "consul", "--to", "registration", "-n", "shop", "-").OK(w).Out)
	m := w.start("127.0.0.1", w.command("register", group, "--dir", dir, "--drain", "0s"))
	m.AwaitOutput("waiting for a check to pass")
	w.answers("shop/db")
	w.Must(os.WriteFile(up, nil, 0o600))
	w.answers("shop/db", m)

	write("db.yaml", "service: shop/db\nprots: []\n")
	write("cache.yaml", "{service: shop/cache, ports: [{port: 6379}], checks: []}")
	m.AwaitOutput("prots: unknown field")
	w.answers("shop/cache", m)
	w.Must(inDNS(w.Replica("west"), "shop/db", m))
	w.Run("register", "--dir", dir, "--dry-run").Fails(w, 2, "db.yaml", "line 2")

	w.Must(os.Remove(filepath.Join(dir, "db.yaml")))
	w.answers("shop/db")
	m.Signal(syscall.SIGTERM)
	m.AwaitExit("exit status 0")
	w.answers("shop/cache")
}

func refusesMistypedFile(w site) {
	// The default state directory of root is not the test's own.
	asUser := []string{"unshare", "--user", "--map-user", "1000"}
	if out, err := exec.Command(asUser[0], append(asUser[1:], "true")...).CombinedOutput(); err != nil {
		w.Skipf("no user namespace here: %v %s", err, out)
	}
	home := w.Path("home")
	run := func(file, service string, flags ...string) fleet.Result {
		args := []string{"run", "--join", file, "--service", service, "--port", "80", "--ip", "127.0.0.1", "--check", "command:false"}
		inner := w.Command(slices.Concat(args, flags, []string{"--", "true"})...)
		cmd := exec.Command(asUser[0], append(asUser[1:], inner.Args...)...)
		cmd.Env = append(inner.Env, "XDG_STATE_HOME="+home)
		return w.Exec(cmd, "")
	}
	admin := w.token("--service", "shop/admin", "--cidr", loopback)
	run(admin, "shop/admin").OK(w)
	states, err := filepath.Glob(filepath.Join(home, "federator-machine", "*"))
	w.Must(err)
	run(admin+"x", "shop/admin").Fails(w, 2, "no file has that name")
	run(admin+"x", "shop/admin", "--state", states[0]).Fails(w, 2, "no file has that name")

	// Each deleted file still leads to its own identity.
	other := w.token("--service", "shop/other", "--cidr", loopback)
	run(other, "shop/other").OK(w)
	w.Must(errors.Join(os.Remove(admin), os.Remove(other)))
	run(admin, "shop/admin").OK(w)
	run(admin, "shop/admin", "--state", states[0]).OK(w)
	run(other, "shop/admin").Fails(w, 1, "but not shop/admin")

	// Release 0.4.0 recorded no file.
	w.Must(os.Remove(filepath.Join(states[0], "token-file")))
	run(admin, "shop/admin").Fails(w, 2, "--state")
	if got := run(admin, "shop/admin", "--state", states[0]).OK(w); !strings.Contains(got.Err, "does not exist") {
		w.Errorf("expected a warning, found %q", got.Err)
	}
}

func enforcesScope(w site) {
	scoped, state := w.token("--service", "shop/mine", "--cidr", "127.0.1.0/24"), w.Path("state")
	refused := func(token, service, ip, words string, more ...string) {
		w.Helper()
		args := append([]string{"--service", service, "--port", "80", "--ip", ip, "--check", "none"}, more...)
		w.Exec(w.command("run", token, append(args, "--", "sleep", "600")...), "").Fails(w, 1, words)
	}
	refused(scoped, "shop/other", "127.0.1.1", "but not shop/other", "--state", state)
	refused(scoped, "shop/mine", "127.0.1.1", "it was used already")
	automatic := w.command("run", scoped, "--service", "shop/mine", "--port", "80", "--state", state, "--", "sleep", "600")
	w.Exec(automatic, "").Fails(w, 1, "this machine has no address in 127.0.1.0/24")
	refused(w.token(), "shop/mine", "127.0.1.1", "no permission to register")

	// The replicas decide, whatever the machine believes about its token.
	path := filepath.Join(state, "machine.json")
	stored, err := os.ReadFile(path)
	w.Must(err)
	widened := strings.NewReplacer("shop/mine", "shop/*", "127.0.1.0/24", loopback).Replace(string(stored))
	w.Must(os.WriteFile(path, []byte(widened), 0o600))
	refused(scoped, "shop/other", "127.0.1.1", "but not shop/other", "--state", state)
	refused(scoped, "shop/mine", "127.0.2.1", "127.0.2.1 is not in 127.0.1.0/24", "--state", state)
	w.answers("shop/mine")
	w.answers("shop/other")
}

func revokesOneMachine(w site) {
	west := w.Replica("west")
	group := w.groupToken(loopback, 10)
	args := func(ip string) []string {
		return []string{"--service", "shop/group", "--port", "80", "--ip", ip, "--check", "none", "--drain", "0s"}
	}
	kept := w.start("127.0.4.1", w.command("register", group, args("127.0.4.1")...))
	stolen := w.start("127.0.4.2", w.command("register", group, args("127.0.4.2")...))
	w.answers("shop/group", kept, stolen)
	origin := regexp.MustCompile(`127\.0\.4\.2 .* (machine/(\w+)/\w+)`).FindStringSubmatch(west.CLI("endpoints", "shop/group").OK(w).Out)
	if origin == nil {
		w.Fatal("expected the origin of the endpoint")
	}
	west.CLI("svid", "token", "delete", "--yes", origin[2]+"/00").Fails(w, 2, "hex digits")
	west.CLI("svid", "token", "delete", "--yes", origin[1]).OK(w)
	w.answers("shop/group", kept)
	stolen.AwaitOutput("revoked")
	stolen.Restart()
	stolen.AwaitExit("exit status 1")
	w.Exec(w.command("register", group, args("127.0.4.3")...), "").Fails(w, 1, "closed to new machines")
	w.Must(inDNS(west, "shop/group", kept))
}

func enforcesMachines(w site) {
	pair := w.groupToken(loopback, 2)
	register := func(ip string) *machine {
		args := []string{"--service", "shop/pair", "--port", "80", "--ip", ip, "--check", "none", "--drain", "0s"}
		return w.start(ip, w.command("register", pair, args...))
	}
	first := register("127.0.3.1")
	w.answers("shop/pair", first)
	rival := register(first.ip)
	rival.AwaitOutput("another machine")
	rival.Signal(syscall.SIGTERM)
	rival.AwaitExit("exit status 0")
	w.Must(inDNS(w.Replica("west"), "shop/pair", first))

	second := register("127.0.3.2")
	w.answers("shop/pair", first, second)
	third := register("127.0.3.3")
	third.AwaitOutput("could not register")
	w.Must(inDNS(w.Replica("west"), "shop/pair", first, second))
	first.Signal(syscall.SIGTERM)
	w.answers("shop/pair", second, third)

	list := w.Replica("west").CLI("svid", "token", "list").OK(w).Out
	id := regexp.MustCompile(`(?m)^(\w+) .* open .*, 2 at a time`).FindStringSubmatch(list)
	if id == nil {
		w.Fatal("expected the token in the list")
	}
	w.Replica("west").CLI("svid", "token", "delete", "--yes", id[1]).OK(w)
	w.answers("shop/pair")
	second.AwaitOutput("revoked")
}
