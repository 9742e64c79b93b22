package install

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/mesh/inject"
)

// daemonObjects returns a DaemonSet with its account and its role, as install has applied them.
func daemonObjects(name string, ready int) []string {
	const applied = ", managedFields: [{manager: federator}]}"
	metadata := "metadata: {name: " + name
	return []string{
		"{apiVersion: apps/v1, kind: DaemonSet, " + metadata + ", namespace: kube-system" + applied +
			", spec: {template: {spec: {volumes: [{name: cni-binaries, hostPath: {path: /own}}]}}}, " +
			fmt.Sprintf("status: {numberReady: %d}}", ready),
		"{apiVersion: v1, kind: ServiceAccount, " + metadata + ", namespace: kube-system" + applied + "}",
		"{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, " + metadata + applied + "}",
		"{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, " + metadata + applied + "}",
	}
}

func TestInstallDeletesTheDaemonsThatAreNoLongerWanted(t *testing.T) {
	const role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, " +
		"metadata: {name: federator-node, namespace: federator-system, managedFields: [{manager: federator}]}}"
	cni := inject.Installation{Enabled: true, Capture: inject.CaptureCNI}
	const all = "DaemonSet NAME ClusterRoleBinding NAME ClusterRole NAME ServiceAccount NAME"
	for _, c := range []struct {
		objects []string
		values  deploy.Values
		want    string
	}{
		{daemonObjects("federator-cni", 0), deploy.Values{Sidecars: cni}, strings.ReplaceAll(all, "NAME", "federator-cni")},
		{append(daemonObjects("federator-node", 0), role), deploy.Values{NodeDaemon: true}, ""},
		{append(daemonObjects("federator-node", 0), role), deploy.Values{Sidecars: cni}, "Role federator-node"},
		{daemonObjects("federator-node", 0), deploy.Values{}, strings.ReplaceAll(all, "NAME", "federator-node")},
	} {
		c.values.Region = "west"
		c.values.Cluster = "west"
		manifests, err := deploy.Render(c.values)
		if err != nil {
			t.Fatal(err)
		}
		wanted, _ := Objects(manifests)
		got, err := unwantedOptional(t.Context(), clusterOf(t, c.objects...), wanted)
		if err != nil || fmt.Sprint(got) != "["+c.want+"]" {
			t.Errorf("got %v, %v, want %s", got, err, c.want)
		}
	}
}

func TestAnUpgradeKeepsTheOldCNIDaemonsUntilTheNewOnesAreReady(t *testing.T) {
	const replicas = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: federator, namespace: federator-system}, spec: {template: " +
		"{spec: {containers: [{env: [{name: FEDERATOR_SIDECARS, value: 'true'}, {name: FEDERATOR_SIDECAR_CAPTURE, value: cni}]}]}}}}"
	old := daemonObjects("federator-cni", 3)
	c := clusterOf(t, append(old, replicas)...)
	if s, err := components.Sidecars(t.Context(), c.Core, c.Namespace); err != nil || s.CNIBinaryDir != "/own" {
		t.Errorf("got %+v, %v, want the directory of the old DaemonSet", s, err)
	}
	for ready, wantsWait := range map[int]bool{2: true, 3: false} {
		ctx, cancel := context.WithCancel(t.Context())
		err := awaitNewCNIDaemons(ctx, clusterOf(t, append(daemonObjects("federator-node", ready), old...)...), func(string) { cancel() })
		cancel()
		if (err != nil) != wantsWait {
			t.Errorf("with %d of 3 ready: got %v", ready, err)
		}
	}
}
