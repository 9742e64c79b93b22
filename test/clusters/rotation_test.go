//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// startIngressWithShortCertificates shortens the lifetime of workload certificates before the ingress controller gets
// its first one. A new root waits until that certificate has expired.
func (f *federation) startIngressWithShortCertificates(ctx context.Context) error {
	west := f.clusters[0]
	if _, err := f.federator(ctx, "ca", "set", "--workload", "2m", "--yes", "--context", west.context); err != nil {
		return err
	}
	return west.install(ctx)
}

// The federation must have had short certificates from the start.
func podsCallWhileEveryKeyRotates(t *testing.T, f *federation) {
	fetching := newShop(t, f, "fetching")
	west, eu := fetching.cluster("us-west"), fetching.cluster("eu-central")
	status := func(pattern string) {
		t.Helper()
		eventually(t, 10*time.Minute, "ca status to say "+pattern, func(ctx context.Context) error {
			if output := fetching.command(eu, "ca", "status"); !regexp.MustCompile(pattern).MatchString(output) {
				wait.For(ctx, 3*time.Second)
				return errors.New(output)
			}
			return nil
		})
	}
	status("workload 2m")
	m := newMeshed(t, f, "rotation")
	// The pod of the manual calls with the files of "svid fetch --renew".
	m.command(west, "mtls", "require", "rotation/checkout", "--allow", "rotation/frontend", "--allow", "fetching/checkout")
	fetching.apply(eu, fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: federator-xds}, data: {GRPC_XDS_BOOTSTRAP_CONFIG: %q}}`, m.command(eu, "xds", "bootstrap")))
	fetching.startPod(eu, example("call", "xds:///checkout.rotation"), workloadAPI())
	fetching.certified(eu)
	oldRoot := fetching.rootAtSocket(eu, nil)
	m.clients = append(m.clients, m.grpcPod(eu, fetching.namespace, "checkout", "call"))
	m.reach(own())

	m.losing(0, "new keys of replicas, regions and the root", func() {
		for _, level := range []string{"leaf", "intermediate"} {
			m.command(west, "ca", "rotate", level, "--yes")
		}
		m.whileCutOff("asia-east", func() {
			m.command(west, "ca", "rotate", "root", "--yes")
			status(`root: .*asia-east has not acknowledged, and does not answer`)
			m.deleteLeader(west)
		})
		status(`root: kubelets`)
		m.restartReplicas(m.clusters...)
		status(`(?m)^root +\w+ +old`)
		fetching.certified(eu) // a new process, with the pins from before
	})
	// The pods of us-west get the new chain. The kubelets elsewhere renew in half an hour.
	m.clients = slices.DeleteFunc(m.clients, func(c client) bool { return c.in == west })
	m.kubectl(west, "delete", "pods", "--all")
	m.clients = append(m.clients, m.grpcClient(west))
	m.clients = append(m.clients, m.envoyClient(west))
	m.reach(own())
	for _, serving := range []string{"asia-east", "us-west"} {
		m.losing(0, "new connections of old and new pods to "+serving, func() {
			for _, service := range m.services {
				file := filepath.Join(t.TempDir(), "policy.yaml")
				policy := requests.PolicyDocument("rotation/"+service, "{failoverRegions: ["+serving+"], ramp: 1s}")
				must.OK(t, os.WriteFile(file, []byte(policy), 0o600))
				m.command(west, "apply", "-f", file)
			}
			m.reach(map[string]string{"us-west": serving, "eu-central": serving, "asia-east": serving})
		})
	}
	fetching.rootAtSocket(eu, oldRoot)
	t.Log(m.command(eu, "ca", "status"))
}
