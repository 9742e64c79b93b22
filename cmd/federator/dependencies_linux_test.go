package main

import (
	"flag"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/federator/federator/internal/test/await"
	"github.com/federator/federator/internal/test/suite"
)

// expectedBehavior is what the agent must do while a fault lasts.
type expectedBehavior int

const (
	serves      expectedBehavior = iota // DNS answers, and follows the health checks
	checksOnly                          // the health checks run, but DNS has nowhere to listen
	keepsHealth                         // DNS answers, and the endpoints keep their last state
	waits                               // the agent cannot start yet
	exits                               // the agent exits and names the cause, so that it is restarted
)

const (
	atStart = "at start"
	running = "while running"
)

// dependencyFault is one way in which something that the agent needs can fail.
type dependencyFault struct {
	dependency, fault, when string
	inject                  func(*sandbox) (repair func())
	expect                  expectedBehavior
	logs                    string // what the log must contain while the fault lasts
}

// dependencyFaults follows the table in docs/operations.md.
func dependencyFaults() []dependencyFault {
	return []dependencyFault{
		{"stderr", "missing", running, func(s *sandbox) func() { return s.stderr.closeReader() }, serves, ""},
		{"stderr", "slow", atStart, func(s *sandbox) func() { return s.stderr.slowDown() }, serves, ""},
		{"stderr", "blocked", atStart, func(s *sandbox) func() { return s.stderr.fill(s) }, serves, ""},
		{"stderr", "blocked", running, func(s *sandbox) func() { return s.stderr.fill(s) }, serves, ""},
		{"stdout", "missing", atStart, func(s *sandbox) func() { return s.stdout.closeReader() }, serves, ""},
		{"stdout", "blocked", atStart, func(s *sandbox) func() { return s.stdout.fill(s) }, serves, ""},

		{"data directory", "missing", atStart, hide("data"), exits, "no replica in the data directory"},
		{"data directory", "missing", running, hide("data"), serves, ""},
		{"data directory", "slow", atStart, syncs(slowSyncs), serves, ""},
		{"data directory", "blocked", atStart, syncs(blockedSyncs), waits, ""},
		{"data directory", "blocked", running, syncs(blockedSyncs), serves, ""},
		{"data directory", "failing", running, syncs(failingSyncs), serves, ""},
		{"data directory", "without caches", atStart, remove("data/imports.db", "data/homes.json", "data/interfaces.json"), serves, ""},
		{"data directory", "without a certificate", atStart, remove("data/identity/svid.pem"), serves, ""},

		{"services file", "missing", atStart, hide("services.yaml"), serves, "services file cannot be applied"},
		{"services file", "missing", running, hide("services.yaml"), serves, "services file cannot be applied"},
		{"services file", "blocked", atStart, blockOpen("services.yaml"), serves, ""},
		{"services file", "blocked", running, blockOpen("services.yaml"), serves, ""},
		{"configuration file", "missing", atStart, hide("config.yaml"), exits, "config.yaml"},
		{"configuration file", "missing", running, reloading(hide("config.yaml")), serves, "SIGHUP"},
		{"configuration file", "blocked", running, reloading(blockOpen("config.yaml")), serves, ""},

		{"notification socket", "missing", atStart, withoutNotifySocket, serves, ""},
		{"notification socket", "blocked", atStart, withFullNotifySocket, serves, ""},
		{"command socket", "missing", atStart, hide("run"), serves, "cannot be opened"},
		{"command socket", "missing", running, remove("run/s"), serves, "was deleted"},

		{"file descriptors", "exhausted", running, withoutDescriptors, keepsHealth, "too many open files"},
		{"source ports", "exhausted", running, withoutSourcePorts, keepsHealth, "cannot assign requested address"},
		{"DNS port", "taken", atStart, takePort("53"), checksOnly, "DNS cannot listen"},
		{"HTTP port", "taken", atStart, takePort("7480"), serves, "HTTP cannot listen"},
		{"xDS port", "taken", atStart, takePort("7444"), serves, "xDS cannot listen"},
		{"peer port", "taken", atStart, takePort("7443"), exits, "--peer-address"},

		{"address", "missing", atStart, withoutAddress, checksOnly, ""},
		{"address", "missing", running, withoutAddress, checksOnly, ""},
		{"address", "replaced", running, withAnotherAddress, checksOnly, ""},
		{"address", "missing with its routes", running, withoutNetwork, keepsHealth, "has lost its address"},

		{"resolver", "missing", atStart, resolver(nil), serves, ""},
		{"resolver", "slow", atStart, resolver(answerLate), serves, ""},
		{"resolver", "blocked", atStart, resolver(neverAnswer), serves, ""},
		{"other replicas", "missing", running, withPeer(syscall.SIGKILL), serves, ""},
		{"other replicas", "blocked", running, withPeer(syscall.SIGSTOP), serves, ""},
		{"kubeconfig", "missing", atStart, withoutKubeconfig, exits, "kubeconfig"},
		{"API server", "missing", atStart, apiServer(false), serves, ""},
		{"API server", "blocked", atStart, apiServer(true), serves, ""},
	}
}

func (f dependencyFault) name() string {
	return strings.ReplaceAll(f.dependency+" "+f.fault+" "+f.when, " ", "_")
}

var (
	faultRow     = flag.String("fault", "", "the `row` of dependencyFaults that this process runs; the test sets it")
	agentProgram = flag.String("agent", "", "the absolute `path` of another build to test with faults, such as a release")
)

// quickRows are the rows that always run. The suite full runs all, and each then waits for a renewal.
var quickRows = []string{
	"stderr_blocked_at_start", "stderr_blocked_while_running", "data_directory_blocked_while_running", "services_file_blocked_at_start",
	"notification_socket_blocked_at_start", "command_socket_missing_at_start", "command_socket_missing_while_running",
	"source_ports_exhausted_while_running", "address_missing_at_start",
	"address_missing_with_its_routes_while_running", "resolver_blocked_at_start",
}

// Each row runs a real agent in namespaces of its own, which have no route to anything else.
func TestAgentSurvivesFaultsOfItsDependencies(t *testing.T) {
	if *faultRow != "" {
		for _, f := range dependencyFaults() {
			if f.name() == *faultRow {
				f.run(newSandbox(t))
			}
		}
		return
	}
	if !suite.Full.Selected() {
		suite.Long.Require(t)
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("this test needs the ip command of iproute2")
	}
	t.Parallel()
	var rows sync.WaitGroup
	defer rows.Wait()
	slots := make(chan struct{}, 16)                        // the rows mostly wait
	for _, f := range slices.Backward(dependencyFaults()) { // the slowest are last
		if !suite.Full.Selected() && !slices.Contains(quickRows, f.name()) {
			continue
		}
		slots <- struct{}{}
		rows.Go(func() {
			defer func() { <-slots }()
			t.Run(f.name(), func(t *testing.T) { runIsolated(t, f.name()) })
		})
	}
}

func (f dependencyFault) run(s *sandbox) {
	s.start()
	s.awaitReady()
	s.awaitAnswer(endpointA, endpointB)
	if f.expect == keepsHealth { // the endpoints need a known health before the fault
		await.True(s, sandboxTimeout, "both endpoints have passed checks", func() bool {
			return s.metric("federator_probe_results_total", `"ok"`) >= 8
		})
	}
	if f.when == atStart {
		s.stop()
	}
	repair := f.inject(s)
	if f.when == atStart {
		s.start()
	}
	f.checkDuring(s)
	await.True(s, sandboxTimeout, "the log contains "+f.logs, func() bool { return strings.Contains(s.stderr.text(), f.logs) })
	repair()
	if f.expect == exits {
		s.start()
	}
	s.checkRecovery()
	s.stop()
	if !s.stderr.closed {
		await.True(s, sandboxTimeout, "the last line of the log", func() bool {
			return strings.Count(s.stderr.text(), "replica stops") == strings.Count(s.stderr.text(), "replica starts")
		})
	}
}

func (f dependencyFault) checkDuring(s *sandbox) {
	switch f.expect {
	case serves:
		s.awaitAnswer(endpointA, endpointB)
		s.failing.Store(true)
		s.awaitAnswer(endpointA)
		s.failing.Store(false) // a prober that freezes on its first change misses the second
		s.awaitAnswer(endpointA, endpointB)
	case checksOnly:
		s.failing.Store(true)
		await.True(s, sandboxTimeout, "a health check finds the failing endpoint", func() bool {
			return strings.Contains(s.stderr.text(), "health=unhealthy")
		})
	case keepsHealth:
		await.True(s, sandboxTimeout, "many checks have failed", func() bool {
			return s.metric("federator_probe_results_total", `"local_error"`, `"failed"`) >= 20
		})
		if strings.Contains(s.stderr.text(), "health=unhealthy") {
			s.Fatal("a healthy endpoint was marked unhealthy")
		}
		if f.dependency != "address" {
			s.awaitAnswer(endpointA, endpointB)
		}
	case waits:
		await.True(s, sandboxTimeout, "the agent waits for the disk", func() bool { return s.disk.held.Load() > 0 })
	case exits:
		if err := s.wait(); err == nil {
			s.Fatal("the agent exited with status 0")
		}
	}
}
