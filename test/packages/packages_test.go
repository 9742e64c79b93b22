//go:build e2e

package packages

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// system is the root directory of a Debian system.
type system string

// shell runs a script in the system. The script has namespaces of its own, so its ports are private,
// and its processes and mounts end with it.
func (s system) shell(t *testing.T, script string) string {
	t.Helper()
	const enter = `ip link set lo up && mount -t proc proc "$0/proc" && exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot "$0" /bin/sh -ec "$1"`
	const functions = `
		cd /
		as_user() { setpriv --reuid federator --regid federator --clear-groups "$@"; }
		eventually() { for _ in $(seq 600); do "$@" >/dev/null 2>&1 && return; sleep 0.2; done; cat /tmp/log; "$@"; }
		start_agent() {
			as_user $(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/federator.service) >/tmp/log 2>&1 &
			eventually federator endpoints shop/checkout
		}
	`
	return run(t, "unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-c", enter, string(s), functions+script)
}

func expect(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("expected %q in:\n%s", part, got)
		}
	}
}

// The versions of the packages.
const older, newer = "1.0.0-dev", "1.0.0"

// newSystem installs Debian, and meanwhile builds the packages of each version for /srv/VERSION.
func newSystem(t *testing.T) system {
	root, built := t.TempDir(), t.TempDir()
	var output bytes.Buffer
	install := exec.CommandContext(t.Context(), "debootstrap", "--variant=minbase", "bookworm", root)
	install.Stdout = &output
	install.Stderr = &output
	result := make(chan error, 1)
	var installing sync.WaitGroup
	installing.Go(func() { result <- install.Run() })
	defer installing.Wait() // it has mounts in the directory, which it must remove itself
	for _, version := range []string{older, newer} {
		run(t, "go", "run", "-C", "../../tools", "./packages",
			"-platforms", "linux/"+runtime.GOARCH, "-version", version, "-out", filepath.Join(built, version))
	}
	if err := <-result; err != nil {
		t.Fatalf("debootstrap: %v\n%s", err, &output)
	}
	run(t, "mv", filepath.Join(built, older), filepath.Join(built, newer), filepath.Join(root, "srv"))
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	return system(root)
}

func TestPackages(t *testing.T) {
	root := newSystem(t)
	file := func(version, extension string) string {
		return "/srv/" + version + "/federator_" + version + "_linux_" + runtime.GOARCH + extension
	}

	t.Run("the checksums are right, and the rpm has the same files", func(t *testing.T) {
		expect(t, root.shell(t, "cd /srv/"+newer+" && sha256sum -c SHA256SUMS"), ".deb: OK", ".rpm: OK", ".tar.gz: OK")
		expect(t, run(t, "rpm", "--query", "--list", "--scripts", "--package", string(root)+file(newer, ".rpm")),
			"/usr/bin/federator\n", "/etc/federator/config.yaml", "/usr/lib/systemd/system/federator.service",
			"/usr/lib/systemd/system/federator-ingress.service", "/usr/lib/systemd/system/federator-ingress-svid.service",
			"/usr/lib/systemd/system/federator-register.service", "/etc/federator/register.d", "/usr/share/man/man1/federator-ca-status.1.gz", "useradd")
	})
	t.Run("the deb installs a replica", func(t *testing.T) {
		expect(t, root.shell(t, "dpkg -i "+file(older, ".deb")+`
			stat -c '%U %a' /var/lib/federator
			id federator-ingress
			grep 'ExecStop=-/usr/bin/federator ' /usr/lib/systemd/system/federator-ingress.service
			ls /usr/share/man/man1/federator-drill-start.1.gz /usr/share/bash-completion/completions/federator
			as_user federator init --trust-domain acme.example --region west --cluster west-1 \
				--peer-address 127.0.0.1:7443 --gossip-address 127.0.0.1:7946 --dns-address 127.0.0.1:8600
			echo 'services: [{name: shop/checkout, ports: [{port: 80}], endpoints: [{address: 192.0.2.1}]}]' >/etc/federator/services.yaml
			echo 'dns: {ttl: 7s}' >>/etc/federator/config.yaml
			start_agent
			echo '{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {name: policy, namespace: kept},
				spec: {regionOrder: [west]}}' | federator apply -
		`), "federator dev", "federator 700")
	})
	t.Run("an upgrade keeps the configuration and the data", func(t *testing.T) {
		expect(t, root.shell(t, "dpkg --compare-versions $(dpkg-query -Wf '${Version}' federator) lt "+newer+" && dpkg -i "+file(newer, ".deb")+`
			cat /etc/federator/config.yaml
			start_agent
			eventually federator get policy kept/policy
			federator get policies
		`), "was not restarted", "ttl: 7s", "kept/policy")
	})
	t.Run("the installed program runs dev", func(t *testing.T) {
		expect(t, root.shell(t, `
			cd /tmp && federator dev >/tmp/log 2>&1 &
			eventually grep 'Ctrl-C' /tmp/log
			cat /tmp/log
		`), "checkout.shop.svc.clusterset.local")
	})
	t.Run("the installed program plays the story", func(t *testing.T) {
		root.shell(t, "cd /tmp && federator dev --story")
	})
	t.Run("removal keeps the data", func(t *testing.T) {
		expect(t, root.shell(t, `
			dpkg --remove federator
			test ! -e /usr/bin/federator
			cat /etc/federator/config.yaml
			dpkg --purge federator
			test ! -e /etc/federator/config.yaml
			ls /etc/federator/services.yaml /var/lib/federator/*.db
		`), "ttl: 7s", "were kept")
	})
	t.Run("the archive unpacks into /usr/local", func(t *testing.T) {
		expect(t, root.shell(t, "tar -C /usr/local --strip-components=1 -xf "+file(newer, ".tar.gz")+`
			/usr/local/bin/federator version
			cat /usr/local/lib/systemd/system/federator.service /usr/local/lib/sysusers.d/federator.conf
		`), "ExecStart=/usr/local/bin/federator", "u federator")
	})
}
