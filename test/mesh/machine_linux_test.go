//go:build e2e

package mesh

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/federator/federator/internal/sidecar"
	"github.com/federator/federator/internal/test/fleet"
)

// tables returns the machine's tables of "run --mesh".
func (m *machine) tables() int {
	return strings.Count(m.exec("nft", "list", "tables").OK(m.s).Out, "federator_mesh_")
}

// leftovers returns the directories and the cgroups of the machine's sidecars.
func (m *machine) leftovers() []string {
	namespace := strings.TrimSpace(m.exec("stat", "-L", "-c", "%i", "/proc/self/ns/net").OK(m.s).Out)
	find := fmt.Sprintf("find /run/federator-mesh /sys/fs/cgroup -type d '(' -name '%s-*' -o -name 'federator-mesh-%[1]s-*' ')' 2>/dev/null", namespace)
	return strings.Fields(m.exec("sh", "-c", find).Out)
}

func (m *machine) isClean() {
	m.s.Helper()
	if tables, left := m.tables(), m.leftovers(); tables > 0 || len(left) > 0 {
		m.s.Fatalf("%d tables and %v are left", tables, left)
	}
}

// envoy returns the process ID of the sidecar's Envoy, or 0.
func (p *process) envoy() int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", p.Cmd.Process.Pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for _, pid := range strings.Fields(string(children)) {
			if status, _ := os.ReadFile("/proc/" + pid + "/status"); strings.Contains(string(status), fmt.Sprint("Uid:\t", sidecar.User)) {
				number, _ := strconv.Atoi(pid)
				return number
			}
		}
	}
	return 0
}

func hasEnded(pid int) error {
	if status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)); err == nil && !strings.Contains(string(status), "State:\tZ") {
		return errors.New("it runs")
	}
	return nil
}

func TestOtherProgramsAndUndeclaredPortsAreNotAffected(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	m, caller := s.machine("west", "server", "web"), s.host("west", "caller")
	s.serveHTTP(m.Host, 22, "ssh")
	script := strings.Join(s.webServer(9090, "undeclared"), " ") + " & exec " + strings.Join(s.webServer(8080, "web"), " ")
	p := m.launch(m.command(m.meshed("--service", "shop/web", "--port", "http=8080", "--", "sh", "-c", script)...))
	m.awaitRegistration("web", p)
	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: none, namespace: shop}, spec: {defaultDeny: true}}`)
	s.apply(`{apiVersion: federator.dev/v1alpha1, kind: AccessPolicy, metadata: {name: none, namespace: shop}, spec: {defaultDeny: true}}`)
	s.until("the declared port to be closed", func() error { return fails(plainGet(caller, m.Host, 8080, "web")) })

	s.must(plainGet(caller, m.Host, 22, "ssh"))
	s.until("the undeclared port", func() error { return plainGet(caller, m.Host, 9090, "undeclared") })
	s.must(plainGet(m.Host, m.Host, 8080, "web"))
	if got := m.exec("curl", "-sS", "http://"+outsideName).OK(t).Out; got != "outside" {
		t.Errorf("a program of the same user got %q from the outside", got)
	}
	m.exec("curl", "-sS", urlOf("web", 8080)).Fails(t, 6, "Could not resolve")

	m.exec(m.meshed("--service", "shop/ssh", "--port", "22", "--", "true")...).Fails(t, 1, "another program already listens on "+m.Address()+":22")
	m.exec(m.meshed(append([]string{"--"}, m.meshed("--", "true")...)...)...).Fails(t, 1, "start it from outside")
	m.exec(m.meshed("--service", "other/web", "--port", "81", "--", "true")...).Fails(t, 1, "other")
	m.exec(m.meshed("--envoy", "/bin/false", "--", "true")...).Fails(t, 1, "ended while starting")
	m.exec(m.meshed("--envoy", "no-such-envoy", "--", "true")...).Fails(t, 1, "needs Envoy")
	m.exec(append([]string{"setpriv", "--bounding-set", "-net_admin"}, m.meshed("--", "true")...)...).Fails(t, 1, "lacks NET_ADMIN")
	unprivileged := []string{"setpriv", "--reuid", "65534", "--inh-caps", "+dac_read_search", "--ambient-caps", "+dac_read_search"}
	m.exec(append(unprivileged, m.meshed("--", "true")...)...).Fails(t, 1, "needs root", "sudo")

	if !p.End(syscall.SIGTERM, patience) {
		t.Fatal("it did not stop")
	}
	m.isClean()
	s.must(fails(plainGet(caller, m.Host, 9090, "undeclared")))
}

func TestTheNextStartCleansUpAfterACrash(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	m, caller := s.machine("west", "server", "web"), s.host("west", "caller")
	first := m.serve("first", 8080, "first")
	// This server is not the child of federator, so it survives the crash.
	script := strings.Join(s.webServer(8081, "second"), " ") + " & wait"
	second := m.launch(m.command(m.meshed("--service", "shop/second", "--port", "http=8081", "--", "sh", "-c", script)...))
	m.awaitRegistration("second", second)
	s.must(plainGet(caller, m.Host, 8081, "second"))

	for _, p := range []*process{first, second} {
		envoy := p.envoy()
		p.Kill()
		s.until("Envoy to end with federator", func() error { return hasEnded(envoy) })
	}
	if m.tables() != 2 {
		t.Fatal("the crash has left no rules")
	}
	// The survivor is not exposed without its sidecar, and its callers do not reach whoever takes the sidecar's port.
	s.serveHTTP(m.Host, 27451, "second")
	s.must(plainGet(m.Host, m.Host, 8081, "second"))
	s.must(fails(plainGet(caller, m.Host, 8081, "second")))
	s.until("the first server to end", func() error { return fails(plainGet(m.Host, m.Host, 8080, "first")) })
	s.serveHTTP(m.Host, 8080, "successor")
	s.must(plainGet(caller, m.Host, 8080, "successor"))

	if got := m.exec(m.meshed("--", "true")...).OK(t); !strings.Contains(got.Err, "left behind") {
		t.Errorf("the next start said %q", got.Err)
	}
	m.isClean()
	s.must(fails(plainGet(m.Host, m.Host, 8081, "second")))
	s.must(plainGet(caller, m.Host, 8080, "successor"))
}

func TestTheCommandIsTheEntryPointOfAContainer(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	s.machine("west", "server", "web").serve("web", 8080, "web")
	m := s.machine("west", "client", "frontend")
	root, _, _ := strings.Cut(m.exec("findmnt", "-n", "-t", "cgroup2", "-o", "TARGET").Out, "\n")
	if root == "" {
		t.Skip("no cgroup v2 is mounted")
	}
	cgroup, err := os.MkdirTemp(root, "federator-test-")
	s.must(err)
	t.Cleanup(func() { s.until("the container's cgroup to be empty", func() error { return os.Remove(cgroup) }) })
	m.setup = "echo $$ >" + cgroup + "/cgroup.procs"
	inContainer := func(mode string) fleet.Result {
		script := `mount -t cgroup2 none /sys/fs/cgroup; mount -o remount,bind,` + mode + ` /sys/fs/cgroup; exec "$@"`
		container := []string{"unshare", "--cgroup", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", script, "sh"}
		return m.exec(append(container, m.meshed("--", "curl", "-sS", urlOf("web", 8080))...)...)
	}
	inContainer("ro").Fails(t, 1, "read-only", "writable cgroup")
	if got := inContainer("rw").OK(t).Out; got != "web" {
		t.Errorf("curl printed %q", got)
	}
}

func TestTheSidecarRecoversItsEnvoyAndItsRules(t *testing.T) {
	s := newSite(t, "west")
	s.Grow(1, "west")
	s.machine("west", "server", "web").serve("web", 8080, "web")
	m := s.machine("west", "client", "frontend")
	// As under "ip netns exec", no cgroup is mounted. The C library would ask nscd.
	m.setup = "umount -R -l /sys/fs/cgroup; mount -t tmpfs none /run; mkdir /run/nscd; touch /run/nscd/socket"
	program := m.shell("--envoy-metrics", "127.0.0.1:9102")
	s.must(program.curl(urlOf("web", 8080), "web status 200"))
	if found := program.run("ls /run/nscd"); found != "" {
		t.Errorf("the program sees %q", found)
	}
	if metrics := m.exec("curl", "-sS", "http://127.0.0.1:9102/stats/prometheus").OK(t).Out; !strings.Contains(metrics, "envoy_cluster_upstream_rq") {
		t.Errorf("the metrics are %.200q", metrics)
	}

	envoy := program.envoy()
	if envoy == 0 {
		t.Fatal("found no Envoy")
	}
	s.must(syscall.Kill(envoy, syscall.SIGKILL))
	s.until("Envoy to end", func() error { return program.says("Envoy has ended") })
	s.must(program.curl(urlOf("web", 8080), "web status 200")) // it waits for the new one

	m.exec("nft", "flush", "ruleset").OK(t)
	program.gets(urlOf("web", 8080), "web status 200")
	s.must(program.says("writing them again"))
}
