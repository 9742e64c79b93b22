//go:build e2e

package machines

import (
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/cgroup"
	"github.com/federator/federator/test/internal/world"
)

// awaitFinding waits until check in a region has a problem with a code and a text, or none with that code if the text is empty.
func awaitFinding(w *world.World, region, code, text string) {
	w.Helper()
	w.Await(fmt.Sprintf("%s with %q in %s", code, text, region), func() error {
		problems, err := w.Replica(region).Problems()
		p := problems[code]
		if err == nil && ((p != nil) != (text != "") || !strings.Contains(p.GetSubject()+": "+p.GetFound(), text)) {
			err = fmt.Errorf("found %v", problems)
		}
		return err
	})
}

// childOf returns the ID of a process that another one has started, by the name of its program.
func childOf(w *world.World, parent *world.Process, name string) string {
	w.Helper()
	out, err := exec.Command("ps", "-o", "pid=,comm=", "--ppid", fmt.Sprint(parent.PID())).Output()
	w.Must(err)
	for line := range strings.Lines(string(out)) {
		if fields := strings.Fields(line); fields[1] == name {
			return fields[0]
		}
	}
	w.Fatalf("expected a child %s, found %q", name, out)
	return ""
}

func TestCheckNamesWhatHasVanished(t *testing.T) {
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west"}, world.Region{Name: "east"})
	w.Patience = patience
	w.Parallel("a program crashes at its start, comes back and stops", func(w *world.World) {
		wl := w.Machine("east", "cart").As("shop/cart")
		wl.Run("crash", "--service", "shop/cart", "--port", "http=8080", "--", "sh", "-c", "exit 7")
		awaitFinding(w, "west", "service-lost", "exit status 7")
		owner := w.Replica("east")
		owner.Kill()
		owner.Start()
		owner.Ready()
		awaitFinding(w, "east", "service-lost", "service shop/cart")
		server := wl.Serve("shop/cart", 8080, "cart", "--drain", "0s")
		awaitFinding(w, "west", "service-lost", "")
		server.Kill()
		awaitFinding(w, "west", "service-lost", "the machine has died")
	})
	w.Parallel("a check never passes", func(w *world.World) {
		wl := w.Machine("west", "search").As("shop/search")
		p := wl.Run("search", "--service", "shop/search", "--port", "http=8080", "--check", "http:/", "--", "sleep", "600")
		awaitFinding(w, "west", "check-never-passed", "connection refused")
		p.Signal(syscall.SIGTERM)
		awaitFinding(w, "west", "check-never-passed", "")
	})
	w.Parallel("the only Envoy of a Gateway dies", func(w *world.World) {
		w.Apply(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge, namespace: shop},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 8080}]}}`)
		m := w.Machine("west", "edge")
		envoy := m.IngressGateway(world.Ingress{Gateway: "shop/edge"})
		w.Await("the Envoy to be recorded", func() error {
			if out := w.Replica("west").CLI("audit").Out; !strings.Contains(out, "gatewayenvoys/") {
				return fmt.Errorf("found %s", out)
			}
			return nil
		})
		envoy.Kill()
		awaitFinding(w, "west", "ingress-no-envoy", m.Address())
		m.IngressGateway(world.Ingress{Gateway: "shop/edge"})
		awaitFinding(w, "west", "ingress-no-envoy", "")
	})
	w.Parallel("the kernel kills a sidecar", func(w *world.World) {
		server := w.Machine("west", "web").As("shop/web").Serve("shop/web", 8080, "web", "--mesh")
		group, err := cgroup.New(cgroup.Limits{Memory: 32 << 20})
		w.Must(err)
		defer func() { w.Must(group.Remove()) }()
		envoy, procs := childOf(w, server, "envoy"), filepath.Join(group.Dirs()[0], "cgroup.procs")
		w.Must(os.WriteFile("/proc/"+envoy+"/oom_score_adj", []byte("1000"), 0))
		w.Must(os.WriteFile(procs, []byte(envoy), 0))
		_ = exec.Command("sh", "-c", `echo $$ >"$0" && head -c 100M /dev/zero | tail >/dev/null`, procs).Run() // it is killed next
		awaitFinding(w, "west", "sidecar-out-of-memory", "sa/web")
	})
	w.Parallel("an Envoy has only another root", func(w *world.World) {
		m := w.Machine("west", "old")
		dir := m.SVID("shop/old")
		bootstrap := w.Admin("west", "xds", "bootstrap", "--envoy", "--svid", dir, "--listen", m.Address()+":15001")
		other, err := identity.NewRoot("example.org", time.Now())
		w.Must(err)
		bundle := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: other.Certificate.Raw})
		w.Must(os.WriteFile(filepath.Join(dir, svid.BundleFile), bundle, 0o644))
		m.Envoy("stale", bootstrap)
		awaitFinding(w, "west", "xds-root-untrusted", m.Address()) // it has never connected, so its identity is unknown
	})
}
