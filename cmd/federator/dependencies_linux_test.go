package main

import (
	"flag"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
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

// dependencyFaults follows the table in docs/operate/recover-replica.md.
func dependencyFaults() []dependencyFault {
	return []dependencyFault{
		{
			dependency: "stderr",
			fault:      "missing",
			when:       running,
			inject:     func(s *sandbox) func() { return s.stderr.closeReader() },
			expect:     serves,
		},
		{
			dependency: "stderr",
			fault:      "slow",
			when:       atStart,
			inject:     func(s *sandbox) func() { return s.stderr.slowDown() },
			expect:     serves,
		},
		{
			dependency: "stderr",
			fault:      "blocked",
			when:       atStart,
			inject:     func(s *sandbox) func() { return s.stderr.fill(s) },
			expect:     serves,
		},
		{
			dependency: "stderr",
			fault:      "blocked",
			when:       running,
			inject:     func(s *sandbox) func() { return s.stderr.fill(s) },
			expect:     serves,
		},
		{
			dependency: "stdout",
			fault:      "missing",
			when:       atStart,
			inject:     func(s *sandbox) func() { return s.stdout.closeReader() },
			expect:     serves,
		},
		{
			dependency: "stdout",
			fault:      "blocked",
			when:       atStart,
			inject:     func(s *sandbox) func() { return s.stdout.fill(s) },
			expect:     serves,
		},

		{
			dependency: "data directory",
			fault:      "missing",
			when:       atStart,
			inject:     hide("data"),
			expect:     exits,
			logs:       "no replica in the data directory",
		},
		{dependency: "data directory", fault: "missing", when: running, inject: hide("data"), expect: serves},
		{dependency: "data directory", fault: "slow", when: atStart, inject: syncs(slowSyncs), expect: serves},
		{dependency: "data directory", fault: "blocked", when: atStart, inject: syncs(blockedSyncs), expect: waits},
		{dependency: "data directory", fault: "blocked", when: running, inject: syncs(blockedSyncs), expect: serves},
		{dependency: "data directory", fault: "failing", when: running, inject: syncs(failingSyncs), expect: serves},
		{
			dependency: "data directory",
			fault:      "without caches",
			when:       atStart,
			inject:     remove("data/imports.db", "data/homes.json", "data/interfaces.json"),
			expect:     serves,
		},
		{
			dependency: "data directory",
			fault:      "without a certificate",
			when:       atStart,
			inject:     remove("data/identity/svid.pem"),
			expect:     serves,
		},

		{
			dependency: "services file",
			fault:      "missing",
			when:       atStart,
			inject:     hide("services.yaml"),
			expect:     serves,
			logs:       "services file cannot be applied",
		},
		{
			dependency: "services file",
			fault:      "missing",
			when:       running,
			inject:     hide("services.yaml"),
			expect:     serves,
			logs:       "services file cannot be applied",
		},
		{dependency: "services file", fault: "blocked", when: atStart, inject: blockOpen("services.yaml"), expect: serves},
		{dependency: "services file", fault: "blocked", when: running, inject: blockOpen("services.yaml"), expect: serves},
		{
			dependency: "configuration file",
			fault:      "missing",
			when:       atStart,
			inject:     hide("config.yaml"),
			expect:     exits,
			logs:       "config.yaml",
		},
		{
			dependency: "configuration file",
			fault:      "missing",
			when:       running,
			inject:     reloading(hide("config.yaml")),
			expect:     serves,
			logs:       "SIGHUP",
		},
		{
			dependency: "configuration file",
			fault:      "blocked",
			when:       running,
			inject:     reloading(blockOpen("config.yaml")),
			expect:     serves,
		},

		{dependency: "notification socket", fault: "missing", when: atStart, inject: withoutNotifySocket, expect: serves},
		{dependency: "notification socket", fault: "blocked", when: atStart, inject: withFullNotifySocket, expect: serves},
		{
			dependency: "command socket",
			fault:      "missing",
			when:       atStart,
			inject:     hide("run"),
			expect:     serves,
			logs:       "cannot be opened",
		},
		{
			dependency: "command socket",
			fault:      "missing",
			when:       running,
			inject:     remove("run/s"),
			expect:     serves,
			logs:       "was deleted",
		},

		{
			dependency: "file descriptors",
			fault:      "exhausted",
			when:       running,
			inject:     withoutDescriptors,
			expect:     keepsHealth,
			logs:       "too many open files",
		},
		{
			dependency: "source ports",
			fault:      "exhausted",
			when:       running,
			inject:     withoutSourcePorts,
			expect:     keepsHealth,
			logs:       "cannot assign requested address",
		},
		{
			dependency: "DNS port",
			fault:      "taken",
			when:       atStart,
			inject:     takePort("53"),
			expect:     checksOnly,
			logs:       "DNS cannot listen",
		},
		{
			dependency: "HTTP port",
			fault:      "taken",
			when:       atStart,
			inject:     takePort("7480"),
			expect:     serves,
			logs:       "HTTP cannot listen",
		},
		{
			dependency: "xDS port",
			fault:      "taken",
			when:       atStart,
			inject:     takePort("7444"),
			expect:     serves,
			logs:       "xDS cannot listen",
		},
		{dependency: "peer port", fault: "taken", when: atStart, inject: takePort("7443"), expect: exits, logs: "--peer-address"},

		{dependency: "address", fault: "missing", when: atStart, inject: withoutAddress, expect: checksOnly},
		{dependency: "address", fault: "missing", when: running, inject: withoutAddress, expect: checksOnly},
		{dependency: "address", fault: "replaced", when: running, inject: withAnotherAddress, expect: checksOnly},
		{
			dependency: "address",
			fault:      "missing with its routes",
			when:       running,
			inject:     withoutNetwork,
			expect:     keepsHealth,
			logs:       "has lost its address",
		},

		{dependency: "resolver", fault: "missing", when: atStart, inject: resolver(nil), expect: serves},
		{dependency: "resolver", fault: "slow", when: atStart, inject: resolver(answerLate), expect: serves},
		{dependency: "resolver", fault: "blocked", when: atStart, inject: resolver(neverAnswer), expect: serves},
		{dependency: "other replicas", fault: "missing", when: running, inject: withPeer(syscall.SIGKILL), expect: serves},
		{dependency: "other replicas", fault: "blocked", when: running, inject: withPeer(syscall.SIGSTOP), expect: serves},
		{dependency: "kubeconfig", fault: "missing", when: atStart, inject: withoutKubeconfig, expect: exits, logs: "kubeconfig"},
		{dependency: "API server", fault: "missing", when: atStart, inject: apiServer(refusesConnections), expect: serves},
		{dependency: "API server", fault: "blocked", when: atStart, inject: apiServer(acceptsAndHangs), expect: serves},
	}
}

func (f dependencyFault) name() string {
	return strings.ReplaceAll(f.dependency+" "+f.fault+" "+f.when, " ", "_")
}

var (
	faultRow     = flag.String("fault", "", "the `row` of dependencyFaults that this process runs; the test sets it")
	agentProgram = flag.String("agent", "", "the absolute `path` of another build to test with faults, such as a release")
)

// For each row of dependencyFaults, the test breaks one dependency of a real agent, checks how the agent behaves, and checks
// that it recovers after the repair. Each row runs this test again in a child process, in Linux namespaces without a route to
// the outside.
func TestAgentSurvivesFaultsOfItsDependencies(t *testing.T) {
	if *faultRow != "" { // this is the child process that runIsolated started
		for _, f := range dependencyFaults() {
			if f.name() == *faultRow {
				f.run(newSandbox(t))
			}
		}
		return
	}
	suite.Full.Require(t)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("this test needs the ip command of iproute2")
	}
	t.Parallel()
	var rows sync.WaitGroup
	defer rows.Wait()
	slots := make(chan struct{}, 16)                        // the rows mostly wait
	for _, f := range slices.Backward(dependencyFaults()) { // the slowest rows are at the end, and should start first
		slots <- struct{}{}
		rows.Go(func() {
			defer func() { <-slots }()
			t.Run(f.name(), func(t *testing.T) { runIsolated(t, f.name()) })
		})
	}
}

// run tests one fault in a sandbox, whose agent serves one service with the health-checked endpoints endpointA and endpointB.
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

// checkDuring asserts f.expect while the fault lasts. Setting s.failing makes endpointB fail its health checks.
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
		if f.dependency != "address" { // without its address, the agent cannot be queried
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
