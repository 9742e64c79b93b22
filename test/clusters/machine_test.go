//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// The machine is the node of another cluster, which has a network namespace of its own and routes to all pods.
func TestAMachineCallsAPodAndIsCalledByOne(t *testing.T) {
	suite.Full.Require(t)
	f := needWorld(t)
	s, west, machine := newShop(t, f, "machines"), f.cluster("us-west"), f.cluster("asia-east").real
	here := west.injectedSpace(t, s.namespace)
	t.Cleanup(func() { must.OK(t, f.each(context.Background(), s.clear)) }) // before the namespace is deleted
	s.open(west, "web", 1)
	client := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "client"}, Spec: controlplane.SteadyWorkloadSpec()}
	_, err := west.Core.CoreV1().Pods(s.namespace).Create(t.Context(), client, metav1.CreateOptions{})
	must.OK(t, err)

	admin := func(args ...string) string {
		t.Helper()
		out, err := f.federator(context.Background(), append(args, "--context", west.context)...)
		must.OK(t, err)
		return out
	}
	dir, address := filepath.Join(f.dir, "machine"), machine.NodeAddress().String()
	must.OK(t, os.Mkdir(dir, 0o700))
	token := admin("svid", "token", "create", s.namespace+"/ledger", "--service", s.namespace+"/ledger", "--cidr", address)
	must.OK(t, os.WriteFile(dir+"/token", []byte(token), 0o600))
	must.OK(t, os.WriteFile(dir+"/index.html", []byte("ledger on a machine"), 0o600))
	must.OK(t, os.WriteFile(dir+"/resolv.conf", []byte("nameserver 127.0.0.1\n"), 0o644))
	meshed := func(args ...string) []string {
		return append([]string{
			"unshare", "--mount", "sh", "-ec", `mount --bind "$0/resolv.conf" /etc/resolv.conf; exec "$@"`, dir, // no query leaves the node
			f.binary, "run", "--mesh", "--envoy", envoy.Program(t), "--join", dir + "/token", "--state", dir + "/state", "--drain", "0s",
		}, args...)
	}
	serveOnNode(t, machine, dir, meshed("--service", s.namespace+"/ledger", "--port", "http=8080", "--",
		"python3", "-m", "http.server", "--directory", dir, "8080"))

	// Once a port is strict, only mTLS can explain an answer.
	ledger, web := "http://"+s.address(west, "ledger")+":8080", "http://"+s.address(west, "web")
	for service, url := range map[string]string{"ledger": ledger, "web": web} {
		eventually(t, time.Minute, "a plaintext call of "+service, func(ctx context.Context) error { return west.expect(ctx, url, service) })
		admin("mtls", "require", s.namespace+"/"+service, "--force")
		t.Cleanup(func() { admin("mtls", "delete", s.namespace+"/"+service) })
		eventually(t, time.Minute, "plaintext to be refused by "+service, func(ctx context.Context) error {
			if _, err := west.fetch(ctx, url); err == nil {
				return errors.New("it is answered")
			}
			return nil
		})
	}
	client = here.ready("client")
	eventually(t, time.Minute, "the pod to call the machine", func(ctx context.Context) error {
		found, err := controlplane.Fetch(ctx, client.Status.PodIP, "http://"+s.name("ledger")+":8080")
		if err == nil && !strings.HasPrefix(found, "ledger on a machine") {
			err = fmt.Errorf("found %q", found)
		}
		return err
	})
	eventually(t, time.Minute, "the machine to call the pod", func(ctx context.Context) error {
		found, err := machine.OnNode(ctx, meshed("--", "curl", "-sS", "--noproxy", "*", "http://"+s.name("web"))...).CombinedOutput()
		if err != nil || !strings.HasPrefix(string(found), "web-us-west-") {
			return fmt.Errorf("found %q (%v)", found, err)
		}
		return nil
	})
}

// serveOnNode runs a command until the test ends. It then stops it with SIGTERM.
func serveOnNode(t *testing.T, node *controlplane.Cluster, dir string, argv []string) {
	script := []string{"sh", "-c", `echo $$ >"$0/pid"; exec "$@" >"$0/log" 2>&1`, dir}
	cmd := node.OnNode(context.Background(), append(script, argv...)...)
	must.OK(t, cmd.Start())
	t.Cleanup(func() {
		if node.OnNode(context.Background(), "sh", "-c", `kill "$(cat "$0/pid")"`, dir).Run() != nil {
			_ = cmd.Process.Signal(syscall.SIGKILL) // it has not started, or has ended
		}
		_ = cmd.Wait() // it ends by the signal
		if log, _ := os.ReadFile(dir + "/log"); t.Failed() {
			t.Logf("on the machine:\n%s", log)
		}
	})
}
