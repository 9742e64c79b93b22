//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/federator/federator/kube/imports"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// In these tests a pod without a sidecar calls a Deployment by its Service's own name and by its clusterset name, while
// the Deployment changes and replicas restart. plaincalls_test.go makes and judges the calls.

func TestPlainClientLosesNoCallInTheSharedFederation(t *testing.T) {
	f := needWorld(t)
	p := newPlainClient(t, f, f.cluster("asia-east"), f.cluster("us-west"))
	p.during("scaling", keepsCapacity, func() { p.scaleUpAndDown(func() {}) })
	p.during("a roll in which the writer crashes", keepsCapacity, func() { p.roll(func() { p.crash(p.writer()) }) })
}

func TestPlainClientLosesNoCallWhileReplicasRestart(t *testing.T) {
	f := openHomeAndAbroad(t)
	p := newPlainClient(t, f, f.clusters[0], f.clusters[1])
	for i, change := range []struct {
		name     string
		capacity capacity
		play     func(restart func())
	}{
		{"scaling", keepsCapacity, func(restart func()) {
			p.scaleUpAndDown(restart)
			p.settle()
			p.keepCalling(replacementTime)
		}},
		{"a roll", keepsCapacity, p.roll},
		{"new pods that crash", keepsCapacity, p.addCrashingPods},
		{"a recreation", losesCapacity, p.recreate},
		{"a drain", losesCapacity, p.drain},
	} {
		for r := range replicas {
			replica, how, restart := replicaPod(r), "is deleted", p.deletePod
			if (i+r)%2 == 0 {
				how, restart = "crashes", p.crash
			}
			p.during(fmt.Sprintf("%s, while %s %s", change.name, replica, how), change.capacity, func() {
				change.play(func() { restart(replica) })
			})
		}
	}
	p.during("rolls without a leader", keepsCapacity, p.rollWithoutLeader)
	p.during("an outage of the API server", keepsCapacity, p.stopAPIServer)
	p.during("a roll after that outage", keepsCapacity, func() { p.roll(func() {}) })
}

func replicaPod(i int) string { return fmt.Sprintf("%s-%d", statefulSet, i) }

// openHomeAndAbroad returns a federation of a cluster with two nodes and three replicas, and one with a single replica.
func openHomeAndAbroad(t *testing.T) *federation {
	f := ownWorld(t, controlplane.Options{
		Clusters: []string{"home", "abroad"},
		// Otherwise the controller manager takes an outage of the API server for the loss of the nodes, and withdraws CoreDNS.
		Profiles: map[string]controlplane.Profile{"home": {SecondNode: true, NodeGrace: 5 * time.Minute}},
	})
	s := &shop{T: t, federation: f}
	s.succeeds("runs as region", "install --context home --trust-domain "+trustDomain+" --recovery-key-file "+f.dir+"/recovery.key")
	s.succeeds("is linked", "join --install --context abroad --to home --replicas 1")
	must.OK(t, f.each(t.Context(), f.equip))
	policy := filepath.Join(f.dir, "policy.yaml")
	must.OK(t, os.WriteFile(policy, []byte(requests.PolicyDocument("default", "{ramp: 1s}")), 0o600))
	s.succeeds("", "apply --context home -f "+policy)
	return f
}

// Both Services select the pods of one Deployment at home.
const (
	// aloneService is exported only at home, so that no other region can hide a mistake.
	aloneService = "alone"
	// sharedService is also exported abroad.
	sharedService = "shared"
)

// A new pod's port is closed for startSeconds. A terminating pod serves for preStopSeconds more, without which calls of
// the Service's own name fail too.
const startSeconds, preStopSeconds = 2, 3

// Pods that start within replacementTime after most others have stopped count as their replacements, and so as lost capacity.
const replacementTime = 10 * time.Second

// plainClient is the namespace of such a test.
type plainClient struct {
	*shop
	home     *cluster
	calls    *plainCalls
	versions int // of the Deployment
}

func newPlainClient(t *testing.T, f *federation, home, abroad *cluster) *plainClient {
	p := &plainClient{shop: newShop(t, f, "plain"), home: home}
	p.open(abroad, sharedService, 1)
	p.deploy(p.deployment(), 1, "serve-after", fmt.Sprint(startSeconds, "s"))
	for _, name := range []string{aloneService, sharedService} {
		_, err := home.Core.CoreV1().Services(p.namespace).Create(t.Context(), &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: corev1.ServiceSpec{
				Selector: map[string]string{"app": sharedService},
				Ports:    []corev1.ServicePort{{Name: "http", Port: 80, TargetPort: intstr.FromInt32(controlplane.WorkloadPort)}},
			},
		}, metav1.CreateOptions{})
		must.OK(t, err)
		p.export(home, name)
	}
	p.answered(sharedService, map[string]string{home.name: home.name, abroad.name: abroad.name})
	p.address(home, aloneService)
	p.calls = startPlainCalls(t, home, p.namespace, p.deployment(), aloneService, sharedService)
	p.settle()
	p.calls.take() // the names did not exist from the start
	return p
}

// deployment is the name of the Deployment at home, with which the answers of its pods begin.
func (p *plainClient) deployment() string { return sharedService + "-" + p.home.name }

// deploy creates a Deployment whose pods both Services select.
func (p *plainClient) deploy(name string, pods int32, args ...string) {
	labels := map[string]string{"app": sharedService, "deployment": name}
	spec := controlplane.SteadyWorkloadSpec()
	spec.TerminationGracePeriodSeconds = new(int64(preStopSeconds + 2))
	spec.Containers[0].Args = args
	spec.Containers[0].Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: preStopSeconds}}}
	_, err := p.home.Core.AppsV1().Deployments(p.namespace).Create(p.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DeploymentSpec{
			Replicas: &pods,
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: spec},
		},
	}, metav1.CreateOptions{})
	must.OK(p.T, err)
}

// during plays a change, waits until the cluster is at rest again, and judges the calls that were made meanwhile.
func (p *plainClient) during(name string, c capacity, play func()) {
	p.Helper()
	began := time.Now()
	history := p.recordSlices(began)
	defer history()
	play()
	p.settle()
	verdict := judge(p.calls.take(), began, c)
	p.Logf("%s: %s in %s", name, verdict.summary, time.Since(began).Round(time.Second))
	for _, problem := range verdict.problems {
		p.Errorf("%s: %s", name, problem)
	}
	if len(verdict.problems) > 0 {
		p.Logf("the EndpointSlices:\n%s", history())
	}
}

// recordSlices notes every change of the namespace's EndpointSlices, until the API server stops or the result is called.
func (p *plainClient) recordSlices(began time.Time) (history func() string) {
	core, err := controlplane.ForWatches(p.home.config)
	must.OK(p.T, err)
	changes, err := core.DiscoveryV1().EndpointSlices(p.namespace).Watch(p.Context(), metav1.ListOptions{})
	must.OK(p.T, err)
	var text strings.Builder
	var reading sync.WaitGroup
	reading.Go(func() {
		for change := range changes.ResultChan() {
			s, ok := change.Object.(*discoveryv1.EndpointSlice)
			if !ok {
				continue
			}
			name := s.Labels[discoveryv1.LabelServiceName]
			if imported := s.Labels[imports.LabelImport]; imported != "" {
				name = "import of " + imported
			}
			fmt.Fprintf(&text, "%5.2f s %s %s:", time.Since(began).Seconds(), change.Type, name)
			for _, e := range s.Endpoints {
				fmt.Fprintf(&text, " %s (ready %t, serving %t)", e.Addresses[0], *e.Conditions.Ready, *e.Conditions.Serving)
			}
			text.WriteString("\n")
		}
	})
	return func() string {
		changes.Stop()
		reading.Wait()
		return text.String()
	}
}

// settle waits until all replicas are ready, the imports list only the one pod at home, and that pod answers every name.
func (p *plainClient) settle() {
	p.Helper()
	pod := p.awaitReady(1)[0]
	p.await("the replicas to be ready", func(ctx context.Context) (err error) {
		for r := range replicas {
			err = errors.Join(err, p.home.isReady(ctx, replicaPod(r)))
		}
		return err
	})
	p.await("the imports to list only "+pod.Name, func(ctx context.Context) error {
		selector := metav1.ListOptions{LabelSelector: discoveryv1.LabelManagedBy + "=" + imports.ManagedBy}
		list, err := p.home.Core.DiscoveryV1().EndpointSlices(p.namespace).List(ctx, selector)
		if err != nil {
			return err
		}
		for _, s := range list.Items {
			for _, e := range s.Endpoints {
				if *e.Conditions.Ready && e.Addresses[0] != pod.Status.PodIP {
					return fmt.Errorf("%s lists %s", s.Name, e.Addresses[0])
				}
			}
		}
		return nil
	})
	since := time.Now()
	p.await(pod.Name+" to answer all calls", func(context.Context) error { return p.calls.answeredBy(pod.Name, since, time.Second) })
}

// keepCalling waits until the calls of a period have ended, whatever their outcome.
func (p *plainClient) keepCalling(period time.Duration) {
	p.Helper()
	since := time.Now()
	p.await("more calls", func(context.Context) error { return p.calls.madeFor(since, period) })
}

// await is [eventually] without its log.
func (p *plainClient) await(what string, try func(context.Context) error) {
	p.Helper()
	must.OK(p.T, controlplane.Until(p.Context(), 3*time.Minute, what, try))
}

// awaitPods waits until a condition holds for the pods of a Deployment, and returns them.
func (p *plainClient) awaitPods(deployment, what string, holds func([]corev1.Pod) bool) (pods []corev1.Pod) {
	p.Helper()
	p.await(what, func(ctx context.Context) error {
		list, err := p.home.Core.CoreV1().Pods(p.namespace).List(ctx, metav1.ListOptions{LabelSelector: "deployment=" + deployment})
		if err != nil {
			return err
		}
		if pods = list.Items; !holds(pods) {
			return fmt.Errorf("found %d pods", len(pods))
		}
		return nil
	})
	return pods
}

// awaitReady waits until the Deployment has n pods, all ready and of its latest version.
func (p *plainClient) awaitReady(n int) []corev1.Pod {
	p.Helper()
	return p.awaitPods(p.deployment(), fmt.Sprint(n, " ready pods"), func(pods []corev1.Pod) bool {
		return len(pods) == n && !slices.ContainsFunc(pods, func(pod corev1.Pod) bool {
			return !laptop.Ready(&pod) || pod.DeletionTimestamp != nil || !p.isLatest(pod)
		})
	})
}

func (p *plainClient) isLatest(pod corev1.Pod) bool {
	return p.versions == 0 || pod.Annotations["version"] == fmt.Sprint(p.versions)
}

// release begins to replace the Deployment's pods.
func (p *plainClient) release(strategy appsv1.DeploymentStrategyType) {
	p.versions++
	patch := fmt.Appendf(nil, `{"spec": {"strategy": {"type": %q, "rollingUpdate": null}, "template": {"metadata": {"annotations": {"version": "%d"}}}}}`,
		strategy, p.versions)
	_, err := p.home.Core.AppsV1().Deployments(p.namespace).Patch(p.Context(), p.deployment(), types.MergePatchType, patch, metav1.PatchOptions{})
	must.OK(p.T, err)
}

// Each of the following changes calls restart shortly before the imports have to be written.

func (p *plainClient) scaleUpAndDown(restart func()) {
	p.scale(p.home, sharedService, 4)
	p.awaitReady(4)
	restart()
	p.scale(p.home, sharedService, 1)
}

func (p *plainClient) roll(restart func()) {
	p.release(appsv1.RollingUpdateDeploymentStrategyType)
	p.awaitPods(p.deployment(), "the new pod to run", func(pods []corev1.Pod) bool {
		return slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return p.isLatest(pod) && pod.Status.PodIP != "" })
	})
	restart()
}

func (p *plainClient) recreate(restart func()) {
	restart()
	p.release(appsv1.RecreateDeploymentStrategyType)
}

func (p *plainClient) addCrashingPods(restart func()) {
	const name, count = "crashing", 3
	p.deploy(name, count, "an-unknown-argument")
	restart()
	p.awaitPods(name, "the new pods to crash again", func(pods []corev1.Pod) bool {
		return len(pods) == count && !slices.ContainsFunc(pods, func(pod corev1.Pod) bool {
			return len(pod.Status.ContainerStatuses) == 0 || pod.Status.ContainerStatuses[0].RestartCount == 0
		})
	})
	must.OK(p.T, p.home.Core.AppsV1().Deployments(p.namespace).Delete(p.Context(), name, metav1.DeleteOptions{}))
	p.awaitPods(name, "the crashing pods to be gone", func(pods []corev1.Pod) bool { return len(pods) == 0 })
}

// drain moves the Deployment's pod to the other node. It spares the node's other pods, among which are the caller and CoreDNS.
func (p *plainClient) drain(restart func()) {
	kubectl := func(args ...string) {
		_, err := p.world.Kubectl(p.Context(), p.home.name, args...)
		must.OK(p.T, err)
	}
	node := p.awaitReady(1)[0].Spec.NodeName
	restart()
	kubectl("drain", node, "--pod-selector", "app="+sharedService)
	kubectl("uncordon", node)
}

// rollWithoutLeader blocks Raft, so that the region can store nothing, and rolls the Deployment once for each replica.
func (p *plainClient) rollWithoutLeader() {
	must.OK(p.T, p.home.real.Filter(fmt.Sprintf("ip saddr %[1]s ip daddr %[1]s tcp dport 7443 reject with tcp reset", p.home.real.Pods())))
	p.await("the region to lose its leader", func(ctx context.Context) error {
		members, err := p.home.members(ctx, p.home.name)
		for _, m := range members {
			if m.GetRole() == "leader" {
				return fmt.Errorf("%s leads", m.GetReplica().GetName())
			}
		}
		return err
	})
	for r := range replicas {
		p.roll(func() { p.deletePod(replicaPod(r)) })
		p.awaitReady(1)
	}
	must.OK(p.T, p.home.real.Filter())
}

// stopAPIServer lets each replica crash while the API server is down.
func (p *plainClient) stopAPIServer() {
	var pods []*corev1.Pod
	for r := range replicas {
		pods = append(pods, p.replica(replicaPod(r)))
	}
	must.OK(p.T, p.home.real.StopAPIServer())
	for _, pod := range pods {
		const started = "process_start_time_seconds"
		before, err := gauge(p.Context(), pod.Status.PodIP, started)
		must.OK(p.T, err)
		must.OK(p.T, p.home.real.KillContainer(p.Context(), pod))
		p.await(pod.Name+" to run again", func(ctx context.Context) error {
			now, err := gauge(ctx, pod.Status.PodIP, started)
			if err == nil && now == before {
				return errors.New("it has not stopped yet")
			}
			return err
		})
	}
	p.keepCalling(10 * time.Second) // the cluster's DNS now has only restarted replicas to ask
	must.OK(p.T, p.home.real.StartAPIServer(p.Context()))
}

func (p *plainClient) replica(name string) *corev1.Pod {
	pod, err := p.home.Core.CoreV1().Pods(namespace).Get(p.Context(), name, metav1.GetOptions{})
	must.OK(p.T, err)
	return pod
}

// writer returns the pod of the replica that writes the imports.
func (p *plainClient) writer() string {
	lease, err := p.home.Core.CoordinationV1().Leases(namespace).Get(p.Context(), imports.LeaseName, metav1.GetOptions{})
	must.OK(p.T, err)
	holder := *lease.Spec.HolderIdentity
	return statefulSet + holder[strings.LastIndex(holder, "-"):]
}

// deletePod stops a replica gracefully.
func (p *plainClient) deletePod(name string) {
	must.OK(p.T, p.home.Core.CoreV1().Pods(namespace).Delete(p.Context(), name, metav1.DeleteOptions{}))
}

// crash kills a replica, which therefore keeps its leases until they expire. Its pod is replaced, as after the loss of a node.
func (p *plainClient) crash(name string) {
	must.OK(p.T, p.home.real.KillContainer(p.Context(), p.replica(name)))
	must.OK(p.T, p.home.Core.CoreV1().Pods(namespace).Delete(p.Context(), name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(1))}))
}
