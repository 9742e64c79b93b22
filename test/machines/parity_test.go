//go:build e2e

package machines

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/must"
)

// scenario is what happens to a program. Each step sends a signal, and awaits some lines of output.
type scenario struct {
	name string
	// setup is a shell command whose settings the program inherits, and program is one that starts it.
	setup, program string
	steps          []step
	// succession is set if the first process exits early, so that only "federator run" can report the service's exit code.
	succession bool
	code       int
}

type step struct {
	signal syscall.Signal
	lines  int
}

func scenarios() []scenario {
	const server = `exec python3 testdata/server.py "$0" "$1"`
	const settings = `umask; ulimit -n; ulimit -c; nice; pwd; echo "$OWN"; readlink /proc/$$/fd/7; exec grep SigIgn /proc/self/status`
	started := step{lines: 1}
	stop := step{syscall.SIGTERM, 2}
	upgrade := step{syscall.SIGUSR2, 2}
	every := []step{started}
	for s := syscall.Signal(1); s <= 64; s++ {
		cannotArrive := []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGCHLD, syscall.SIGPIPE, syscall.SIGURG, 32, 33}
		acts := []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGUSR1, syscall.SIGUSR2}
		if !slices.Contains(cannotArrive, s) && !slices.Contains(acts, s) {
			every = append(every, step{s, 1})
		}
	}
	reload := step{syscall.SIGHUP, 1}
	return []scenario{
		{name: "every signal", program: server, steps: append(every, stop)},
		{name: "a stop by SIGINT", program: server, steps: []step{started, {syscall.SIGINT, 2}}},
		{name: "a failure", program: server, steps: []step{started, {syscall.SIGUSR1, 1}}, code: 3},
		{name: "a reload under nohup", setup: `trap "" HUP`, program: server, steps: []step{started, reload, stop}},
		{name: "two upgrades", program: server, steps: []step{started, upgrade, reload, upgrade, reload, stop}},
		{name: "a failure after an upgrade", program: server, steps: []step{started, upgrade, {syscall.SIGUSR1, 1}}, succession: true, code: 3},
		{name: "death by SIGTERM", program: "echo started; exec sleep 100", steps: []step{started, {syscall.SIGTERM, 0}}, code: 143},
		{name: "death by SIGRTMIN", program: "echo started; exec sleep 100", steps: []step{started, {34, 0}}, code: 162},
		{name: "a crash", program: "kill -SEGV $$", code: 139},
		{name: "default settings", program: settings},
		{name: "changed settings", program: settings,
			setup: `umask 027; ulimit -S -n 500; ulimit -S -c 0; renice -n 3 $$ >/dev/null; cd /; export OWN=1; exec 7</dev/zero`},
		{name: "ignored signals", setup: `trap "" HUP PIPE TSTP TTIN TTOU`, program: settings},
		{name: "a write to a closed pipe", program: `{ (sleep 0.2; echo lost 2>&-; echo survived >&3) | true; } 3>&1`, setup: `trap "" PIPE`},
	}
}

// behavesAsWithoutRun plays each scenario with the program alone, and under "federator run".
func behavesAsWithoutRun(w site, group string) {
	if runtime.GOOS != "linux" {
		w.Skip("needs Linux")
	}
	for i, s := range scenarios() {
		w.run(s.name, func(w site) {
			ip := w.Address()
			pidFile := w.Path("pid")
			program := []string{"/bin/sh", "-c", "echo $$ >$0; " + s.program, pidFile, ip}
			want, code := s.play(w, exec.Command(program[0], program[1:]...), pidFile)
			if code != s.code && !s.succession {
				w.Fatalf("alone, the program exits with %d after %q", code, want)
			}
			flags := []string{"--service", fmt.Sprint("shop/same-", i), "--port", "8080", "--ip", ip, "--check", "none", "--drain", "0s", "--"}
			got, code := s.play(w, w.command("run", group, append(flags, program...)...), "")
			// Before Linux 6.15, the exit code of a successor is unknown, and 1 stands for it.
			if !slices.Equal(got, want) || code != s.code && !(s.succession && code == 1) {
				w.Errorf("expected the exit code %d after %q, found %d after %q", s.code, want, code, got)
			}
		})
	}
}

// play returns the lines of a command's output, and its exit code in a shell. Signals go to the process of pidFile, if that is set.
func (s scenario) play(w site, inner *exec.Cmd, pidFile string) (lines []string, code int) {
	cmd := exec.Command("/bin/sh", append([]string{"-c", s.setup + "\n" + `exec "$@"`, "sh"}, inner.Args...)...)
	cmd.Env = inner.Env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	out, in, err := os.Pipe()
	w.Must(err)
	defer out.Close()
	cmd.Stdout = in
	w.Must(cmd.Start())
	w.Must(in.Close())
	defer func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }() // it has ended, unless the test has failed
	w.Must(out.SetDeadline(time.Now().Add(patience)))
	output := bufio.NewScanner(out)
	for _, step := range s.steps {
		pid := cmd.Process.Pid
		if step.signal != 0 && pidFile != "" {
			pid = must.Get(strconv.Atoi(strings.TrimSpace(string(must.Get(os.ReadFile(pidFile))))))
		}
		w.Must(syscall.Kill(pid, step.signal))
		for range step.lines {
			if !output.Scan() {
				w.Fatalf("%s: no output follows signal %d (%v), after %q", inner.Args[0], step.signal, output.Err(), lines)
			}
			lines = append(lines, output.Text())
		}
	}
	for output.Scan() {
		lines = append(lines, output.Text())
	}
	w.Must(output.Err())
	_ = cmd.Wait() // the code says how it ended
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return lines, 128 + int(status.Signal())
	}
	return lines, cmd.ProcessState.ExitCode()
}
