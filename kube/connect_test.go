package kube_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/kube"
)

const kubeconfig = `apiVersion: v1
kind: Config
current-context: west
contexts:
- {name: west, context: {cluster: west, user: me}}
- {name: east, context: {cluster: east, user: me}}
clusters:
- {name: west, cluster: {server: "https://10.0.0.1:6443"}}
- {name: east, cluster: {server: "https://10.0.0.2:6443"}}
users:
- {name: me, user: {token: secret}}
`

// The kubeconfig's current context, which an empty name selects, has the server 10.0.0.1. The context east has 10.0.0.2.
func TestConnectFindsTheServerOfAContext(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(kubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	for context, want := range map[string]string{"": "https://10.0.0.1:6443", "east": "https://10.0.0.2:6443"} {
		config, err := kube.Connect(kube.Access{Kubeconfig: path, Context: context}, "v1.2.3")
		if err != nil {
			t.Fatal(err)
		}
		if config.Host != want {
			t.Errorf("context %q: got the host %s, want %s", context, config.Host, want)
		}
		if got := config.UserAgent; got != "federator/v1.2.3" {
			t.Errorf("user agent: got %q, want federator/v1.2.3", got)
		}
		if config.Timeout <= 0 || config.QPS <= 0 {
			t.Errorf("got the timeout %s and %v QPS, want both to be set", config.Timeout, config.QPS)
		}
	}
}

func TestConnectErrors(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(kubeconfig), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for wantError, access := range map[string]kube.Access{
		"in a pod":                 {},
		"context \"nowhere\"":      {Kubeconfig: path, Context: "nowhere"},
		"kubeconfig /no/such/file": {Kubeconfig: "/no/such/file"},
	} {
		if _, err := kube.Connect(access, ""); err == nil || !strings.Contains(err.Error(), wantError) {
			t.Errorf("got %v, want an error that says %q", err, wantError)
		}
	}
}
