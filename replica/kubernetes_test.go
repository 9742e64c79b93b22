package replica

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	kubeimports "github.com/federator/federator/kube/imports"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

func TestKubernetesSectionIsValidated(t *testing.T) {
	for name, c := range map[string]struct {
		yaml, wantErr string
	}{
		"in a pod":                       {"{enabled: true}", ""},
		"elsewhere":                      {"{enabled: true, kubeconfig: /k, context: eu-central}", ""},
		"off":                            {"{}", ""},
		"another namespace":              {"{enabled: true, namespace: mesh}", ""},
		"an invalid namespace":           {"{enabled: true, namespace: Mesh}", "kubernetes.namespace"},
		"a lifetime too short":           {"{enabled: true, svidLifetime: 1m}", "kubernetes.svidLifetime: expected 5m0s to 24h0m0s"},
		"a lifetime too long":            {"{svidLifetime: 25h}", "kubernetes.svidLifetime: expected 5m0s to 24h0m0s"},
		"a path and not enabled":         {"{kubeconfig: /k}", "kubernetes.enabled: expected true"},
		"a context without a kubeconfig": {"{enabled: true, context: eu-central}", "kubernetes.context: expected kubernetes.kubeconfig"},
		"an unknown key":                 {"{enable: true}", "unknown field"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "agent.yaml")
			if err := os.WriteFile(path, []byte("dataDir: /d\nkubernetes: "+c.yaml+"\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			config, err := LoadConfig(path)
			if err == nil {
				err = config.WithDefaults().Validate()
			}
			if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("got %v, want %q", err, c.wantErr)
			}
		})
	}
}

// The limits of the writer of imports must add up to at most 200 writes per second to the API server.
func TestKubernetesWriteRateIsLimited(t *testing.T) {
	if sum := kubeimports.MostWritesPerSecond; sum > 200 {
		t.Errorf("expected at most 200 writes per second, found %d", sum)
	}
}

// kubeconfigOf writes a kubeconfig for a server.
func kubeconfigOf(t *testbed, server string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	content := `apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "http://` + server + `"}}]
users: [{name: u, user: {token: t}}]
`
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A replica whose API server is down must still become ready, publish its services file, and report the outage in the
// cluster's record.
func TestStartWithUnreachableAPIServer(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		closedAddress := l.Addr().String()
		_ = l.Close()
		services := filepath.Join(t.TempDir(), "services.yaml")
		content := []byte("services: [{name: shop/web, ports: [{port: 80}], endpoints: [{address: 10.0.0.1}]}]")
		if err := os.WriteFile(services, content, 0o600); err != nil {
			t.Fatal(err)
		}
		p := newPlace(t, "west", "west-0")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := startWith(t, p, Config{Services: services, Kubernetes: Kubernetes{Enabled: true, Kubeconfig: kubeconfigOf(t, closedAddress)}})
		await.True(t, waitTimeout, "the service of the services file is published", func() bool {
			return a.catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "web"}) != nil
		})
		await.True(t, waitTimeout, "the cluster's record says what is missing, and since when", func() bool {
			var reported bool
			a.catalog.Records("west", catalog.RecordCluster, func(r *catalog.Record) bool {
				reported = strings.Contains(r.Cluster.SourceError, closedAddress) && !r.Cluster.StaleSince.IsZero()
				return true
			})
			return reported
		})
		if waiting := a.ready.WaitingFor(); len(waiting) != 0 {
			t.Errorf("expected the replica to be ready, but it waits for %q", waiting)
		}
		// The federation's ID is the trust domain, a slash and 16 characters.
		if id := a.kube.Foundation(); !strings.HasPrefix(id, "test.example/") || len(id) != len("test.example/")+16 ||
			strings.ContainsAny(id, " =!") {
			t.Errorf("the federation is identified by %q, want the trust domain, a slash and 16 characters without separators", id)
		}
	})
}

// One of three voters restarts alone. It has no snapshot yet, so its Raft state is empty until there is a leader. It must
// still load from disk what Kubernetes imports need: the catalog, and the federation's ID (Foundation).
func TestImportsDoNotWaitForALeader(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	inRealTime(t, func(t *testbed) {

		// The kubeconfig names a closed port, because the test needs no API server.
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		cfg := Config{Kubernetes: Kubernetes{Enabled: true, Kubeconfig: kubeconfigOf(t, l.Addr().String())}}
		_ = l.Close()
		p := newPlace(t, "west", "west-0")
		if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := startWith(t, p, cfg)
		await.True(t, waitTimeout, "the region is founded", func() bool {
			return a.kube.Foundation() != "" && a.keystore.Keyring().Version > 0
		})
		others := []*agent{a.admit(t, "west", "west-1", noServices), a.admit(t, "west", "west-2", noServices)}
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, a) })
		id := a.kube.Foundation()

		// All three stop, and only a starts again.
		for _, one := range append(others, a) {
			_ = one.stop()
		}
		a = startWith(t, p, cfg)
		await.True(t, waitTimeout, "the catalog and the federation's identity to be loaded", func() bool {
			return a.ready.Loaded() && a.kube.Foundation() != ""
		})
		if _, hasLeader := a.region.Leader(); hasLeader || a.kube.Foundation() != id || id == "" {
			t.Errorf("expected %q without a leader, found %q; has a leader: %v", id, a.kube.Foundation(), hasLeader)
		}
		t.Logf("the region's own state is of epoch %d", a.region.About().Epoch)
	})
}
