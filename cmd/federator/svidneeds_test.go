package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// disturbance breaks something that a command needs. It returns the repair, or nil if the command
// has to cope without one.
type disturbance func(*svidCase) (repair func())

// svidFault is one thing that the long-running svid commands depend on, in one bad state.
type svidFault struct {
	item, state string
	// atStart and whileRunning are the commands that are disturbed before their start, and after
	// their first success. The names are those of svidCase.command.
	atStart, whileRunning string
	disturb               disturbance
	// logs is what the command must log before the repair.
	logs string
}

const retryMessage = "trying again"

// svidFaults lists the faults of everything that the commands depend on. Three more items are part of every case or
// tested elsewhere: every command runs under umask 077, and package svid tests the clock and a
// reload command that hangs.
func svidFaults() []svidFault {
	agent := func(c *svidCase) *valve { return c.agent }
	replica := func(c *svidCase) *valve { return c.replica }
	resolver := func(c *svidCase) *valve { return c.resolver }
	workloadAPI := func(c *svidCase) *valve { return c.workloadAPI }
	return []svidFault{
		{
			item:         "the agent's socket",
			state:        "missing",
			atStart:      "issue serve",
			whileRunning: "issue serve",
			disturb:      setValve(agent, valveMissing),
			logs:         retryMessage,
		},
		{item: "the agent's socket", state: "slow", atStart: "issue", disturb: setValve(agent, valveSlow)},
		{
			item:         "the agent's socket",
			state:        "blocked",
			atStart:      "issue serve",
			whileRunning: "issue",
			disturb:      setValve(agent, valveBlocked),
			logs:         retryMessage,
		},

		{
			item:    "the replicas",
			state:   "missing",
			atStart: "join rejoin serve-join pod",
			disturb: setValve(replica, valveMissing),
			logs:    retryMessage,
		},
		{item: "the replicas", state: "slow", atStart: "join", disturb: setValve(replica, valveSlow)},
		{item: "the replicas", state: "blocked", atStart: "join pod", disturb: setValve(replica, valveBlocked), logs: retryMessage},
		{item: "the first replica", state: "blocked permanently", atStart: "join rejoin pod", disturb: blockFirstReplica},

		{item: "the resolver", state: "missing", atStart: "pod", disturb: setValve(resolver, valveMissing), logs: retryMessage},
		{item: "the resolver", state: "slow", atStart: "pod", disturb: setValve(resolver, valveSlow)},
		{item: "the resolver", state: "blocked", atStart: "pod", disturb: setValve(resolver, valveBlocked), logs: retryMessage},
		{
			item:         "the resolver",
			state:        "missing permanently",
			whileRunning: "pod",
			disturb:      permanently(setValve(resolver, valveMissing)),
		},

		{
			item:         "the Workload API",
			state:        "missing",
			atStart:      "jwt",
			whileRunning: "jwt",
			disturb:      thenRemoveToken(setValve(workloadAPI, valveMissing)),
			logs:         retryMessage,
		},
		{item: "the Workload API", state: "slow", atStart: "jwt", disturb: setValve(workloadAPI, valveSlow)},
		{item: "the Workload API", state: "blocked", atStart: "jwt", disturb: setValve(workloadAPI, valveBlocked), logs: retryMessage},

		{item: "the pod's token", state: "missing", atStart: "pod", disturb: replaceFile("pod-token", nil), logs: retryMessage},
		{
			item:    "the pod's token",
			state:   "expired",
			atStart: "pod",
			disturb: replaceFile("pod-token", writeExpiredToken),
			logs:    "it expired",
		},
		{item: "the pod's token", state: "blocked", atStart: "pod", disturb: replaceFile("pod-token", namedPipe), logs: retryMessage},
		{item: "the machine's token", state: "missing", atStart: "join", disturb: replaceFile("token", nil), logs: retryMessage},
		{item: "the machine's token", state: "empty", atStart: "join", disturb: replaceFile("token", emptyFile), logs: retryMessage},
		{
			item:    "the machine's token",
			state:   "deleted after use",
			atStart: "rejoin",
			disturb: permanently(replaceFile("token", nil)),
		},
		{item: "the machine's state", state: "missing", atStart: "state", disturb: replaceFile("run/state", nil), logs: retryMessage},
		{
			item:    "the machine's state",
			state:   "blocked",
			atStart: "state",
			disturb: replaceFile("run/state/machine.json", namedPipe),
			logs:    retryMessage,
		},

		{
			item:         "the output directory",
			state:        "missing",
			whileRunning: "issue serve jwt",
			disturb:      permanently(replaceFile("run/out", nil)),
		},
		{
			item:    "the output directory",
			state:   "blocked",
			atStart: "issue serve jwt",
			disturb: replaceFile("run/out", emptyFile),
			logs:    retryMessage,
		},
		{
			item:         "the bundle file",
			state:        "missing",
			whileRunning: "issue",
			disturb:      permanently(replaceFile("run/out/bundle.pem", nil)),
		},
		{
			item:    "the bundle file",
			state:   "blocked",
			atStart: "issue",
			disturb: replaceFile("run/out/bundle.pem", namedPipe),
			logs:    retryMessage,
		},
		{
			item:    "the socket's path",
			state:   "blocked",
			atStart: "serve",
			disturb: replaceFile("run/out/api.sock", emptyFile),
			logs:    retryMessage,
		},

		{
			item:    "the reload command",
			state:   "missing",
			atStart: "reload",
			disturb: replaceFile("hook", nil),
			logs:    "could not reload",
		},
		{item: "the reload command", state: "blocked", atStart: "hook", disturb: permanently(replaceFile("hook", namedPipe))},

		{item: "stdout and stderr", state: "missing", atStart: "reload serve", disturb: closeOutput},
		{item: "stdout and stderr", state: "blocked", atStart: "reload serve", disturb: fillOutput},
	}
}

// The long-running svid commands, such as "svid issue --renew", must not exit when a dependency fails, and must deliver a new
// credential after the repair. Each row of svidFaults runs once for each of its commands, as a real process against a real
// replica. The cases mostly wait for retries and renewals, so they all run at once.
func TestSVIDCommandsRecoverFromEveryFault(t *testing.T) {
	suite.Full.Require(t)
	region := startSVIDRegion(t)
	var cases sync.WaitGroup
	defer cases.Wait()
	for _, fault := range svidFaults() {
		for when, commands := range map[string]string{"at start": fault.atStart, "while running": fault.whileRunning} {
			for command := range strings.FieldsSeq(commands) {
				cases.Go(func() {
					t.Run(fmt.Sprintf("%s, %s %s, %s", command, fault.item, fault.state, when), func(t *testing.T) {
						fault.try(region.newCase(t), command, when == "at start")
					})
				})
			}
		}
	}
	cases.Go(func() { t.Run("a definite refusal ends the command", region.refusalsEndTheCommand) })
	cases.Go(func() { t.Run("a failed fetch of a foreign bundle is retried soon", region.foreignBundleIsRetried) })
}

// try runs one command with the fault. A "result" identifies the latest output of the command, such as a serial number.
func (f svidFault) try(c *svidCase, command string, atStart bool) {
	args, result := c.command(command)
	var repair func()
	if atStart {
		repair = f.disturb(c)
	}
	process := c.start(args...)
	if !atStart {
		process.until("the first result", func() bool { return result() != "" })
		repair = f.disturb(c)
	}
	process.until("the log to say "+f.logs, func() bool { return strings.Contains(c.log(), f.logs) })
	var beforeRepair string
	if !atStart {
		beforeRepair = result()
	}
	if repair != nil {
		repair()
	}
	process.until("a new result", func() bool {
		found := result()
		return found != "" && found != beforeRepair
	})
	process.stop()
	// The command runs under umask 077, but workloads of other users must reach its output.
	for _, dir := range []string{"run", "run/out"} {
		if info, err := os.Stat(c.path(dir)); err != nil || info.Mode().Perm() != 0o755 {
			c.Errorf("expected %s to be open to other users, found %v, %v", dir, info, err)
		}
	}
}

// setValve puts the proxy (valve) in front of one dependency into a bad state. Slowness is not repaired: the command must cope.
func setValve(pick func(*svidCase) *valve, state valveState) disturbance {
	return func(c *svidCase) func() {
		v := pick(c)
		v.set(state)
		if state == valveSlow {
			return nil
		}
		return func() { v.set(valveOpen) }
	}
}

// thenRemoveToken deletes the JWT before the repair. The token is not due for renewal during the test, so "svid jwt" would
// otherwise write nothing that shows its recovery.
func thenRemoveToken(d disturbance) disturbance {
	return func(c *svidCase) func() {
		repair := d(c)
		return func() {
			must.OK(c, os.RemoveAll(c.path("run/out/jwt")))
			repair()
		}
	}
}

// permanently is d without its repair.
func permanently(d disturbance) disturbance {
	return func(c *svidCase) func() {
		d(c)
		return nil
	}
}

// replaceFile moves a file or directory away, and has substitute create something in its place.
func replaceFile(name string, substitute func(path string) error) disturbance {
	return func(c *svidCase) func() {
		path, aside := c.path(name), c.path("aside")
		c.makeDir(filepath.Dir(name))
		moved := os.Rename(path, aside) == nil
		if substitute != nil {
			must.OK(c, substitute(path))
		}
		return func() {
			if moved {
				must.OK(c, os.Rename(aside, path))
			} else {
				must.OK(c, os.Remove(path))
			}
		}
	}
}

func emptyFile(path string) error { return os.WriteFile(path, nil, 0o600) }

// namedPipe makes a file that blocks every process that opens it.
func namedPipe(path string) error { return syscall.Mkfifo(path, 0o600) }

// blockFirstReplica lists an unresponsive replica before the one that works.
func blockFirstReplica(c *svidCase) func() {
	c.spare.set(valveBlocked)
	return nil
}

func closeOutput(c *svidCase) func() {
	r, w, err := os.Pipe()
	must.OK(c, err)
	must.OK(c, r.Close())
	c.Cleanup(func() { _ = w.Close() })
	c.output = w
	return nil
}

// fillOutput gives the command a full pipe as stdout and stderr, so that every write blocks.
func fillOutput(c *svidCase) func() {
	r, w, err := os.Pipe()
	must.OK(c, err)
	c.Cleanup(func() { _, _ = r.Close(), w.Close() })
	raw, err := w.SyscallConn()
	must.OK(c, err)
	must.OK(c, raw.Control(func(fd uintptr) {
		for err == nil { // the descriptor is non-blocking until a process inherits it
			_, err = syscall.Write(int(fd), make([]byte, 512))
		}
	}))
	c.output = w
	return nil
}
