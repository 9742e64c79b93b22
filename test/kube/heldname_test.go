//go:build e2e && linux

package kube_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubewatch "k8s.io/apimachinery/pkg/watch"

	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// These are the steps of TestKeptNames for the full form.

// inCluster runs federator against a cluster.
func (x *fixture) inCluster(region, line string) fleet.Result {
	return x.testbed.Run(append(strings.Fields(line), "--context", region, "--kubeconfig", x.testbed.world.Kubeconfig)...)
}

// operator returns a replica of us-west that runs.
func (x *fixture) operator() *fleet.Replica {
	all := x.testbed.Replicas(west)
	return all[slices.IndexFunc(all, (*fleet.Replica).Running)]
}

// evacuate takes the fixture's service out of a region, until the result is called.
func (x *fixture) evacuate(region string) (stop func()) {
	x.Helper()
	replica, service := x.operator(), x.ns+"/web"
	x.returnAtOnce()
	replica.CLI("evacuate", region, "--service", service, "--for", "10m").Done(x)
	return func() { replica.CLI("evacuate", region, "--service", service, "--stop").OK(x) }
}

func (x *fixture) returnAtOnce() {
	policy := fmt.Sprintf("{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {namespace: %s, name: web}, "+
		"spec: {service: web, ramp: 1s}}", x.ns)
	x.operator().CLI("apply", "-f", x.testbed.Write("policy.yaml", policy)).OK(x)
}

func (x *fixture) hasSelector(region, want string) {
	x.Helper()
	await.Until(x, soon, "the selector "+want, func() error {
		if got := x.kubectl(region, "get", "service", "web", "-o", "jsonpath={.spec.selector}"); got != want {
			return fmt.Errorf("found %s", got)
		}
		return nil
	})
}

func (x *fixture) isHeld(region string, leadsTo ...string) {
	x.Helper()
	x.hasSelector(region, `{"app":"web","federator.dev/held":"true"}`)
	x.leadsTo(region, "web", leadsTo...)
}

func (x *fixture) isGivenBack(region, pod string) {
	x.Helper()
	x.hasSelector(region, `{"app":"web"}`)
	x.hasNoKeptSlices(region)
	x.leadsTo(region, "web", pod)
	x.kubectl(region, "wait", "--for=delete", "service/"+keptname.PodsService("web"))
}

// watchForGaps follows the slices of web as kube-proxy does. They must list a ready endpoint after every event.
func (x *fixture) watchForGaps(region string) (stop func()) {
	client := x.of(region).Clients.Core.DiscoveryV1().EndpointSlices(x.ns)
	options := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=web"}
	list, err := client.List(x.Context(), options)
	must.OK(x, err)
	known := map[string]*discoveryv1.EndpointSlice{}
	for _, s := range list.Items {
		known[s.Name] = &s
	}
	options.ResourceVersion = list.ResourceVersion
	events, err := client.Watch(x.Context(), options)
	must.OK(x, err)
	var watching sync.WaitGroup
	watching.Go(func() {
		for event := range events.ResultChan() {
			if s, ok := event.Object.(*discoveryv1.EndpointSlice); ok {
				known[s.Name] = s
				if event.Type == kubewatch.Deleted {
					delete(known, s.Name)
				}
				if len(keptname.Ready(slices.Collect(maps.Values(known))...)) == 0 {
					x.Errorf("the name has no ready endpoint after %s was %s", s.Name, event.Type)
				}
			}
		}
	})
	stop = func() {
		events.Stop()
		watching.Wait()
	}
	x.Cleanup(stop)
	return stop
}

// applyService applies web as a deployment tool does. It fails at a conflict over a field.
func (x *fixture) applyService(flags ...string) {
	x.Helper()
	const web = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}]}}"
	x.kubectl(west, append([]string{"apply", "-f", x.testbed.Write("web.yaml", "---\n"+web)}, flags...)...)
}

func (x *fixture) prints(r fleet.Result, want string) {
	x.Helper()
	if got := strings.Join(strings.Fields(r.Out+r.Err), " "); !strings.Contains(got, want) {
		x.Errorf("want %q, got:\n%s%s", want, r.Out, r.Err)
	}
}

func heldAndEdited(x *fixture) {
	before := x.deploy(west, westPod)
	x.deploy(eu, euPod)
	x.prints(x.command(west, "export web --keep-name=full --context "+eu).OK(x), "ServiceMonitor")
	x.says(west, "web", "NameKept=True Full")
	if now := x.kubectl(west, "get", "service", "web", "-o", "jsonpath={.metadata.resourceVersion}"); now != before.ResourceVersion {
		x.Error("the Service was written to, although no calls must leave")
	}
	x.hasNoKeptSlices(west)

	x.watchForGaps(west)
	stop := x.evacuate(west)
	x.isHeld(west, euPod)
	x.prints(x.command(west, "names").OK(x), "web full held 1 1 in "+eu)
	x.prints(x.testbed.Replicas(eu)[0].CLI("endpoints", x.ns+"/web").OK(x), westPod)
	x.applyService()
	x.kubectl(west, "patch", "service", "web", "--type=json", "-p", `[{"op":"replace","path":"/spec/ports/0/name","value":"renamed"}]`)
	await.Until(x, soon, "the slices to have the new port", func() error {
		for _, s := range x.selected(west, keptname.Label) {
			if *s.Ports[0].Name != "renamed" {
				return fmt.Errorf("found %v", s.Ports)
			}
		}
		return nil
	})
	x.isHeld(west, euPod)

	x.kubectl(west, "patch", "service", "web", "-p", `{"spec":{"selector":{"track":"green"}}}`)
	x.selects(west, keptname.PodsLabel)
	x.kubectl(west, "patch", "service", "web", "-p", `{"spec":{"selector":{"track":null}}}`)
	x.selects(west, keptname.PodsLabel, westPod)
	x.isHeld(west, euPod)
	stop()
	x.isGivenBack(west, westPod)
	x.prints(x.command(west, "names").OK(x), "web full local 1")
}

func heldAndDeployed(x *fixture) {
	x.deployInBoth()
	x.applyService("--server-side")
	x.makeFull(west)
	x.watchForGaps(west)
	x.returnAtOnce()
	var report fleet.Result
	var drilling sync.WaitGroup
	defer drilling.Wait()
	drilling.Go(func() {
		report = x.operator().CLI(strings.Fields("drill start --evacuate " + west + " --service " + x.ns +
			"/web --ramp 1s --hold 12s --return 1s --watch-after 1s --wait")...)
	})
	x.isHeld(west, euPod)
	x.applyService("--server-side")
	x.says(west, "web", "NameKept=False KeyRemoved")
	x.leadsTo(west, "web", westPod)
	drilling.Wait()
	x.prints(report, "verdict: unproven")
	x.prints(report, "removed the key federator.dev/held")
	x.isGivenBack(west, westPod)
	x.says(west, "web", "NameKept=True Full")
}

func heldAndUnexported(x *fixture) {
	x.deployInBoth()
	x.makeFull(west)
	x.watchForGaps(west)
	defer x.evacuate(west)()
	x.isHeld(west, euPod)
	x.command(west, "unexport web").OK(x)
	x.isGivenBack(west, westPod)
}

func behindNetworkPolicy(x *fixture) {
	x.deploy(west, westPod)
	x.kubectl(west, "apply", "-f", x.testbed.Write("deny.yaml", "---\n{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, "+
		"metadata: {name: inside}, spec: {podSelector: {}, ingress: [{from: [{podSelector: {}}]}]}}"))
	exported := x.command(west, "export web --keep-name").OK(x)
	x.prints(exported, "NetworkPolicy "+x.ns+"/inside in "+west+" drops the calls of other clusters")
	x.prints(exported, "cannot fail over yet")
	x.says(west, "web", "NameKept=False NoFailover")
}

// eu-central has one replica.
func heldAndStopped(x *fixture) {
	x.deployInBoth()
	x.makeFull(eu)
	x.watchForGaps(eu)
	stop := x.evacuate(eu)
	x.isHeld(eu, westPod)
	replica := x.testbed.Replicas(eu)[0]
	replica.Stop()
	x.isGivenBack(eu, euPod)

	replica.Start("--config", x.testbed.config[eu])
	replica.Ready()
	x.isHeld(eu, westPod)
	replica.Kill()
	x.prints(x.inCluster(eu, "check"), `patch service web -p '{"spec":{"selector":{"federator.dev/held":null}}}'`)
	x.inCluster(eu, "names release").OK(x)
	x.isGivenBack(eu, euPod)

	replica.Start("--config", x.testbed.config[eu])
	replica.Ready()
	x.isHeld(eu, westPod)
	replica.Kill()
	stop()
	replica.Start("--config", x.testbed.config[eu])
	replica.Ready()
	x.isGivenBack(eu, euPod)
}
