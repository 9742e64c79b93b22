//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/test/support/installed"
)

// disturbDrills does to a held name what a team may do at any time.
func (a *adoption) disturbDrills() {
	for name, deploy := range map[string]func(){
		"a server-side apply by Helm":    func() { a.deployWithHelm("--server-side=true") },
		"a server-side apply by kubectl": func() { a.inCluster(a.west, "apply", "--server-side", "-f", shopManifests) },
	} {
		a.drill(name, shortDrill, func() {
			a.awaitAnswers(allOverflow())
			deploy()
			a.awaitAnswers(allAtHome())
		}, "verdict: unproven", "removed the key "+keptname.Key)
	}

	a.measure("a client-side apply by Helm", limits{}, func() {
		a.succeeds("", startDrill+"--ramp 2s --hold 15m --record-only --id long --context eu-central")
		a.awaitAnswers(allOverflow())
		a.deployWithHelm("--server-side=false")
		a.awaitAnswers(allOverflow())
	})
	for _, name := range []string{"renamed", "http"} {
		a.measure("a port that is renamed", limits{changeLimit, changeLimit}, func() {
			a.kubectl(a.west, "patch", "service", "web", "--type=json", "-p", `[{"op":"replace","path":"/spec/ports/0/name","value":"`+name+`"}]`)
			a.awaitAnswers(allOverflow())
		})
	}
	const pods = "app.kubernetes.io/name=federator"
	a.measure("replicas that are killed", limits{}, func() {
		a.inCluster(a.west, "delete", "pods", "-n", namespace, "-l", pods, "--grace-period=1")
		a.awaitAnswers(allOverflow())
		a.awaitReplicas()
		a.awaitAnswers(allOverflow())
	})
	a.measure("replicas that stop", limits{}, func() {
		a.inCluster(a.west, "scale", "statefulset", "federator", "-n", namespace, "--replicas=0")
		a.awaitAnswers(allAtHome())
		a.awaitOwnSelector()
		a.inCluster(a.west, "wait", "pods", "-n", namespace, "-l", pods, "--for=delete", "--timeout=2m")
		a.inCluster(a.west, "scale", "statefulset", "federator", "-n", namespace, fmt.Sprint("--replicas=", replicas))
		a.awaitReplicas()
		a.awaitAnswers(allOverflow())
		a.succeeds("", "drill stop long --context eu-central")
		a.awaitAnswers(allAtHome())
		a.awaitOwnSelector()
	})
}

func (a *adoption) awaitReplicas() {
	eventually(a.T, 3*time.Minute, "the replicas of us-west", func(ctx context.Context) error { return a.west.areReady(ctx, replicas) })
}

// deployWithHelm installs or upgrades the Service web of us-west.
func (a *adoption) deployWithHelm(flags ...string) {
	a.Helper()
	args := []string{"upgrade", "--install", "web", "testdata/adoption/chart", "-n", a.namespace, "--kubeconfig", a.kubeconfig, "--kube-context", a.west.context}
	if out, err := exec.CommandContext(a.Context(), installed.Helm(), append(args, flags...)...).CombinedOutput(); err != nil {
		a.Fatalf("helm %v: %v\n%s", flags, err, out)
	}
}

// awaitOwnSelector waits until nothing of a hold is left in either cluster.
func (a *adoption) awaitOwnSelector() {
	a.Helper()
	for _, c := range a.clusters {
		a.until(c, "the name to be given back", func(ctx context.Context) error {
			left, err := a.world.Kubectl(ctx, c.name, "get", "services,endpointslices", "-n", a.namespace, "-o", "wide")
			if strings.Contains(left, keptname.Key) || strings.Contains(left, "/web-federator-") {
				return fmt.Errorf("found:\n%s", left)
			}
			return err
		})
	}
}
