//go:build e2e && linux

package clusters

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/internal/postgres"
	"github.com/federator/federator/test/support/must"
)

var switches = flag.Int("switches", 1, "how often TestPostgres switches there and back")

// postgresObjects has a server that is ready only while it takes writes. The test starts and stops PostgreSQL inside its pod.
const postgresObjects = `
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{name: postgres, port: 5432}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: db, labels: {app: db}}
spec:
  terminationGracePeriodSeconds: 0
  shareProcessNamespace: true # so that the first process reaps a server that has stopped
  securityContext: {runAsUser: 1000}
  containers:
    - name: db
      image: %[1]s
      command: [/bin/sleep, infinity]
      env: [{name: PGHOST, value: /tmp}, {name: REGION, value: %[2]s}]
      readinessProbe: {exec: {command: [/bin/dash, -c, %[3]q]}, periodSeconds: 1, timeoutSeconds: 10}
`

const postgresWriter = `{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {terminationGracePeriodSeconds: 0,
  containers: [{name: writer, image: %s, command: [/bin/dash, -c, %q], env: [{name: PGHOST, value: %s.}]}]}}`

// The table in docs/reference/measurements.md has the figures that this test logs.
func TestPostgresHasOneWriter(t *testing.T) {
	f := ownWorld(t, controlplane.Options{Clusters: []string{postgres.West, postgres.East}})
	s := newShop(t, f, "shop")
	s.succeeds("runs as region", "install --replicas 1 --node-daemon --context west --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/key")
	s.succeeds("is linked", "join --install --replicas 1 --to west --context east")
	must.OK(t, f.each(t.Context(), f.equip))
	kubectl := func(region string, args ...string) string {
		return must.Get(s.world.Kubectl(t.Context(), region, append([]string{"-n", "shop"}, args...)...))
	}
	apply := func(region, objects string) {
		file := filepath.Join(t.TempDir(), "objects.yaml")
		must.OK(t, os.WriteFile(file, []byte(strings.ReplaceAll(objects, "$", "$$")), 0o600)) // Kubernetes expands $(NAME)
		kubectl(region, "apply", "-f", file)
	}
	db := postgres.Site{
		T: t,
		Shell: func(region, script string) []string {
			return []string{s.world.Program("kubectl"), "--kubeconfig", s.kubeconfig, "--cache-dir", f.dir, "--context", region,
				"-n", "shop", "exec", "db", "--", "/bin/dash", "-c", postgres.Environment + script}
		},
		Run: func(_ string, argv []string) (string, error) {
			out, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).CombinedOutput()
			return string(out), err
		},
		Address: func(region string) string {
			return kubectl(region, "get", "pod", "db", "-o", "jsonpath={.status.podIP}")
		},
		Federator: func(region string, args ...string) (string, error) {
			args = slices.Concat([]string{"--kubeconfig", s.kubeconfig, "--context", region}, args)
			out, err := exec.CommandContext(t.Context(), s.binary, args...).Output()
			if exit, failed := err.(*exec.ExitError); failed {
				err = fmt.Errorf("%w: %s", err, exit.Stderr)
			}
			return string(out), err
		},
		Written: func() map[string]string {
			written := map[string]string{}
			for _, c := range s.clusters {
				for kind := range postgres.Writers {
					written[c.name+"-"+kind], _ = c.containerLog(t.Context(), "shop", kind, "writer", 1_000_000) // it may not run yet
				}
			}
			return written
		},
		Cut:  func() error { return s.world.Cut(s.clusters[0].real, s.clusters[1].real) },
		Heal: s.world.Heal,
	}
	for _, c := range s.clusters {
		loadDebianImage(t, c)
		apply(c.name, fmt.Sprintf(postgresObjects, debianImage, c.name, postgres.Environment+postgres.Check))
		eventually(t, 3*time.Minute, "the server's pod", func(ctx context.Context) error {
			_, err := c.execIn(ctx, "shop", "db", "db", "/bin/true")
			return err
		})
	}
	db.Create()
	s.succeeds("", "export db --single-writer -n shop --context west --context east")
	s.awaitDaemons(s.clusters...)
	for _, c := range s.clusters {
		for kind, script := range postgres.Writers {
			apply(c.name, fmt.Sprintf(postgresWriter, kind, debianImage, script, s.name("db")))
		}
	}
	db.Play(*switches)
}
