//go:build e2e

package mesh

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

// tables returns the machine's tables of "run --mesh".
func (m *machine) tables() int {
	return strings.Count(m.Exec("nft", "list", "tables").OK(m.s).Out, "federator_mesh_")
}

// leftovers returns the directories and the cgroups of the machine's sidecars.
func (m *machine) leftovers() []string {
	namespace := strings.TrimSpace(m.Exec("stat", "-L", "-c", "%i", "/proc/self/ns/net").OK(m.s).Out)
	find := fmt.Sprintf("find /run/federator-mesh /sys/fs/cgroup -type d '(' -name '%s-*' -o -name 'federator-mesh-%[1]s-*' ')' 2>/dev/null", namespace)
	return strings.Fields(m.Exec("sh", "-c", find).Out)
}

func (m *machine) isClean() {
	m.s.Helper()
	if tables, left := m.tables(), m.leftovers(); tables > 0 || len(left) > 0 {
		m.s.Fatalf("%d tables and %v are left", tables, left)
	}
}

func hasEnded(pid int) error {
	if status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)); err == nil && !strings.Contains(string(status), "State:\tZ") {
		return errors.New("it runs")
	}
	return nil
}

func TestOtherProgramsAndUndeclaredPortsAreNotAffected(t *testing.T) {
	s := newSite(t, west)
	m, caller := s.machine("west", "server", "web"), s.Machine("west", "caller")
	m.ServeText(22, "ssh")
	script := strings.Join(s.webServer(9090, "undeclared"), " ") + " & exec " + strings.Join(s.webServer(8080, "web"), " ")
	p := m.launch("--service", "shop/web", "--port", "http=8080", "--", "sh", "-c", script)
	p.AwaitRegistration("shop/web")
	s.Enforce(`{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: none, namespace: shop}, spec: {defaultDeny: true}}`)
	s.Enforce(`{apiVersion: federator.dev/v1alpha1, kind: AccessPolicy, metadata: {name: none, namespace: shop}, spec: {defaultDeny: true}}`)
	s.Await("the declared port to be closed", func() error { return fails(plainGet(caller, m.Machine, 8080, "web")) })

	s.Must(plainGet(caller, m.Machine, 22, "ssh"))
	s.Await("the undeclared port", func() error { return plainGet(caller, m.Machine, 9090, "undeclared") })
	s.Must(fails(plainGet(m.Machine, m.Machine, 8080, "web")))
	s.Must(world.Expect(m.Get("http://127.0.0.1:8080"), "web"))
	if got := m.Exec("curl", "-sS", "http://"+outsideName).OK(t).Out; got != "outside" {
		t.Errorf("a program of the same user got %q from the outside", got)
	}
	m.Exec("curl", "-sS", world.URL("shop/web", 8080)).Fails(t, 6, "Could not resolve")

	m.Exec(m.meshed("--service", "shop/ssh", "--port", "22", "--", "true")...).
		Fails(t, 1, "another program already listens on "+m.Address()+":22")
	m.Exec(m.meshed(append([]string{"--"}, m.meshed("--", "true")...)...)...).Fails(t, 1, "start it from outside")
	m.Exec(m.meshed("--service", "other/web", "--port", "81", "--", "true")...).Fails(t, 1, "other")
	m.Exec(m.meshed("--envoy", "/bin/false", "--", "true")...).Fails(t, 1, "ended while starting")
	m.Exec(m.meshed("--envoy", "no-such-envoy", "--", "true")...).Fails(t, 1, "needs Envoy")
	m.Exec(append([]string{"setpriv", "--bounding-set", "-net_admin"}, m.meshed("--", "true")...)...).Fails(t, 1, "lacks NET_ADMIN")
	unprivileged := []string{"setpriv", "--reuid", "65534", "--inh-caps", "+dac_read_search", "--ambient-caps", "+dac_read_search"}
	m.Exec(append(unprivileged, m.meshed("--", "true")...)...).Fails(t, 1, "needs root", "sudo")

	if !p.End(syscall.SIGTERM, s.Patience) {
		t.Fatal("it did not stop")
	}
	m.isClean()
	s.Must(fails(plainGet(caller, m.Machine, 9090, "undeclared")))
}

func TestTheNextStartCleansUpAfterACrash(t *testing.T) {
	s := newSite(t, west)
	m, caller := s.machine("west", "server", "web"), s.Machine("west", "caller")
	first := m.serve("first", 8080, "first")
	// This server leaves the program's process group, so it survives the crash.
	script := "setsid " + strings.Join(s.webServer(8081, "second"), " ") + " & wait"
	second := m.launch("--service", "shop/second", "--port", "http=8081", "--", "sh", "-c", script)
	second.AwaitRegistration("shop/second")
	s.Must(plainGet(caller, m.Machine, 8081, "second"))

	for _, p := range []*world.Process{first, second} {
		envoy := p.SidecarPID()
		p.Kill()
		s.Await("Envoy to end with federator", func() error { return hasEnded(envoy) })
	}
	if m.tables() != 2 {
		t.Fatal("the crash has left no rules")
	}
	// The survivor is not exposed without its sidecar, and its callers do not reach whoever takes the sidecar's port.
	m.ServeText(27451, "second")
	s.Must(world.Expect(m.Get("http://127.0.0.1:8081"), "second"))
	s.Must(fails(plainGet(m.Machine, m.Machine, 8081, "second")))
	s.Must(fails(plainGet(caller, m.Machine, 8081, "second")))
	s.Await("the first server to end", func() error { return fails(world.Expect(m.Get("http://127.0.0.1:8080"), "first")) })
	m.ServeText(8080, "successor")
	s.Must(plainGet(caller, m.Machine, 8080, "successor"))

	if got := m.Exec(m.meshed("--", "true")...).OK(t); !strings.Contains(got.Err, "left behind") {
		t.Errorf("the next start said %q", got.Err)
	}
	m.isClean()
	s.Must(fails(world.Expect(m.Get("http://127.0.0.1:8081"), "second")))
	s.Must(plainGet(caller, m.Machine, 8080, "successor"))
}

func TestTheCommandIsTheEntryPointOfAContainer(t *testing.T) {
	s := newSite(t, west)
	s.machine("west", "server", "web").serve("web", 8080, "web")
	m := s.machine("west", "client", "frontend")
	root, _, _ := strings.Cut(m.Exec("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").Out, "\n")
	if root == "" {
		t.Skip("no cgroup v2 is mounted")
	}
	cgroup, err := os.MkdirTemp(root, "federator-test-")
	s.Must(err)
	t.Cleanup(func() { s.Await("the container's cgroup to be empty", func() error { return os.Remove(cgroup) }) })
	m.Setup = "echo $$ >" + cgroup + "/cgroup.procs"
	inContainer := func(mode string) fleet.Result {
		script := `mount -t cgroup2 none /sys/fs/cgroup; mount -o remount,bind,` + mode + ` /sys/fs/cgroup; exec "$@"`
		container := []string{"unshare", "--cgroup", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", script, "sh"}
		return m.Exec(append(container, m.meshed("--", "curl", "-sS", world.URL("shop/web", 8080))...)...)
	}
	inContainer("ro").Fails(t, 1, "read-only", "writable cgroup")
	if got := inContainer("rw").OK(t).Out; got != "web" {
		t.Errorf("curl printed %q", got)
	}
}

func TestTheSidecarRecoversItsEnvoyAndItsRules(t *testing.T) {
	s := newSite(t, west)
	s.machine("west", "server", "web").serve("web", 8080, "web")
	m := s.machine("west", "client", "frontend")
	// As under "ip netns exec", no cgroup is mounted. The C library would ask nscd.
	m.Setup = "umount -R -l /sys/fs/cgroup; mount -t tmpfs none /run; mkdir /run/nscd; touch /run/nscd/socket"
	program := m.shell("--envoy-metrics", "127.0.0.1:9102")
	s.Must(program.curl(world.URL("shop/web", 8080), "web status 200"))
	if found := program.run("ls /run/nscd"); found != "" {
		t.Errorf("the program sees %q", found)
	}
	metrics := m.Exec("curl", "-sS", "http://127.0.0.1:9102/stats/prometheus").OK(t).Out
	if !strings.Contains(metrics, "envoy_cluster_upstream_rq") {
		t.Errorf("the metrics are %.200q", metrics)
	}

	envoy := program.SidecarPID()
	if envoy == 0 {
		t.Fatal("found no Envoy")
	}
	s.Must(syscall.Kill(envoy, syscall.SIGKILL))
	s.Await("Envoy to end", func() error { return program.Says("Envoy has ended") })
	s.Must(program.curl(world.URL("shop/web", 8080), "web status 200")) // it waits for the new one

	m.Exec("nft", "flush", "ruleset").OK(t)
	s.Must(program.curl(world.URL("shop/web", 8080), "web status 200"))
	program.AwaitOutput("writing them again")
}
