package cluster

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
)

// west has the node daemon. A later install keeps it, and a cluster that joins gets it, unless the flag says otherwise.
func TestTheNodeDaemonIsKeptAndPassedOn(t *testing.T) {
	meta := metav1.ObjectMeta{Namespace: laptop.DefaultNamespace, Name: "federator"}
	west := &laptop.Cluster{Context: "west", Namespace: meta.Namespace, Core: fake.NewClientset(
		&appsv1.StatefulSet{ObjectMeta: meta}, &corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"nodeDaemon": "true"}})}
	for args, want := range map[string]bool{"": true, "--node-daemon=false": false} {
		var j joinFlags
		cmd := &cobra.Command{}
		j.flags(cmd.Flags())
		if err := cmd.Flags().Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		facts := install.Installed(t.Context(), west)
		if got := withInstalledDefaults(j.values, &facts, cmd.Flags().Changed).NodeDaemon; got != want {
			t.Errorf("install %s: got %t", args, got)
		}
		err := j.checkMatchesInstalled(cmd, &facts)
		if (err == nil) != want || err != nil && !strings.HasSuffix(err.Error(), "install --context west --node-daemon=false") {
			t.Errorf("join %s of an installed cluster: got %v", args, err)
		}
		task := &install.Join{Cluster: &laptop.Cluster{Context: "east", Namespace: meta.Namespace, Core: fake.NewClientset()}, To: west}
		if err := j.prepareInstall(t.Context(), cmd, task); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(string(task.Manifests), "kind: DaemonSet"); got != want {
			t.Errorf("join %s: got a DaemonSet: %t", args, got)
		}
	}
}
