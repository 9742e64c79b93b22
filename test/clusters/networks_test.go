//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
)

const (
	gateways  = "federator-gateway"
	curlImage = "federator.test/curl:1"
	// officialEnvoy is the name under which the nodes get the local Envoy, so that no command needs --gateway-image.
	officialEnvoy = "docker.io/envoyproxy/envoy:distroless-v1.40.2"
)

// twoNetworks are two clusters with the same pod CIDR and no route between their pods. The services
// run only in eu-central, and their callers only in us-west.
type twoNetworks struct {
	*meshed
	west, central *cluster
}

func openTwoNetworks(t *testing.T) twoNetworks {
	f := ownWorld(t, controlplane.Options{
		Clusters: []string{"us-west", "eu-central"}, LoadBalancers: true, HostPorts: true, SeparateNetworks: true, SamePodCIDR: true,
	})
	curl, err := exec.LookPath("curl")
	must.OK(t, err)
	n := twoNetworks{&meshed{shop: &shop{t, f, "shop"}}, f.clusters[0], f.clusters[1]}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n.diagnosis())
		}
	})
	f.loadImage(t, controlplane.Image{Names: []string{officialEnvoy}, Program: envoy.Program(t), Dynamic: true})
	f.loadImage(t, controlplane.Image{Names: []string{curlImage}, Program: curl, Dynamic: true})
	return n
}

// diagnosis returns the status of both regions, and the pods of federator with the end of their logs.
func (n twoNetworks) diagnosis() string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var out strings.Builder
	for _, c := range n.clusters {
		status, err := n.federator(ctx, "status", "--context", c.context)
		fmt.Fprintln(&out, status, err)
		for _, args := range []string{"get pods,services -o wide", "logs --prefix --all-containers --ignore-errors --tail 15 -l app.kubernetes.io/name"} {
			text, err := n.world.Kubectl(ctx, c.name, strings.Fields("-n "+namespace+" "+args)...)
			fmt.Fprintln(&out, text, err)
		}
	}
	return out.String()
}

func TestNetworksFromEmptyClustersToCallsAndRemoval(t *testing.T) {
	n := openTwoNetworks(t)
	n.succeeds("in the network aws-east with 2 gateway(s)", "install --context us-west --network aws-east --trust-domain "+trustDomain+" --recovery-key-file "+n.dir+"/recovery.key")
	n.succeeds("is linked", "join --context eu-central --to us-west --install --network gcp-eu")
	n.callWithCurl()
	grpc := n.callWithGRPC()
	n.clients = []client{grpc}
	n.checkPasses()
	n.keepsInstallation()
	n.pauseReplicas(grpc)
	n.restartGateways(grpc)
	n.succeeds("was removed", "uninstall --context eu-central --from us-west --drain 1s --yes")
	n.expectNothingIn(n.central)

	if out := n.fails("--install --network NAME", "join --context eu-central --to us-west --install"); strings.Contains(out, "made a token") {
		t.Error("the refused join created a token")
	}
	n.succeeds("is linked", "join --context eu-central --to us-west --install --network gcp-eu")
	n.webAnswers()
	n.succeeds("was removed", "uninstall --context eu-central --from us-west --drain 1s --yes")
	n.succeeds("uninstalled", "uninstall --context us-west --yes")
	n.expectNothingIn(n.central)
	n.expectNothingIn(n.west)
}

// callWithCurl follows the README from the linked clusters to a call by the clusterset name.
func (n twoNetworks) callWithCurl() {
	for _, c := range n.clusters {
		n.succeeds("", "dns install --yes --context "+c.context)
		must.OK(n.T, c.makeNamespace(n.Context(), n.namespace))
	}
	n.run(n.central, "web", 2)
	n.succeeds("exported", "export web -n shop --context eu-central")
	must.OK(n.T, n.west.startCaller(n.Context()))
	n.kubectl(n.west, "run", "curl", "--image", curlImage, "--restart", "Never", "--",
		"-fsS", "--max-time", "5", "--retry", "100", "--retry-all-errors", "--retry-delay", "2", "http://"+n.name("web"))
	eventually(n.T, 5*time.Minute, "curl to succeed in us-west", func(ctx context.Context) error {
		p, err := n.west.Core.CoreV1().Pods(n.namespace).Get(ctx, "curl", metav1.GetOptions{})
		if err == nil && p.Status.Phase != corev1.PodSucceeded {
			log, _ := n.west.containerLog(ctx, n.namespace, "curl", "", 1)
			err = fmt.Errorf("its pod is %s: %s", p.Status.Phase, log)
		}
		return err
	})
	log := n.kubectl(n.west, "logs", "curl")
	if n.Logf("$ curl http://%s\n%s", n.name("web"), log); !strings.Contains(log, "web-eu-central-") {
		n.Error("curl was not answered by a pod in eu-central")
	}
}

// webAnswers waits until an ordinary pod in us-west reaches both pods of web by the clusterset IP.
func (n twoNetworks) webAnswers() {
	n.Helper()
	url := "http://" + n.address(n.west, "web")
	eventually(n.T, 3*time.Minute, "both pods in eu-central to answer calls from us-west", func(ctx context.Context) error {
		seen := map[string]bool{}
		for range calls {
			by, err := n.west.real.Fetch(ctx, n.west.caller.Status.PodIP, url)
			if err != nil || !strings.HasPrefix(by, "web-eu-central-") {
				return errors.Join(err, fmt.Errorf("got %q", by))
			}
			seen[by] = true
		}
		if len(seen) < 2 {
			return fmt.Errorf("only %v answered", seen)
		}
		return nil
	})
}

// callWithGRPC starts a proxyless client in us-west, whose server in eu-central admits only the client's identity.
func (n twoNetworks) callWithGRPC() client {
	n.deploy(n.central, "checkout", controlplane.ExampleImage, "serve", fmt.Sprint(":", servedAt))
	n.offer(n.central, "checkout", servedAt)
	n.mesh(n.central, "checkout", "--apply")
	n.require("checkout", "frontend")
	n.pods(n.central, "checkout", 2)
	n.deploy(n.west, "frontend", controlplane.ExampleImage, "call", "xds:///checkout."+n.namespace)
	n.mesh(n.west, "frontend", "--apply")
	n.pods(n.west, "frontend", 1)
	pod, _ := n.running(n.west, "frontend")
	grpc := client{"gRPC", n.west, func() (calls []string) {
		for line := range strings.Lines(n.kubectl(n.west, "logs", pod)) {
			if at, err := netip.ParseAddrPort(strings.TrimSuffix(line, " as "+n.spiffeID()+"\n")); err == nil && at.Port() >= catalog.FirstLanePort {
				line = "a lane"
			}
			calls = append(calls, line)
		}
		return calls
	}}
	n.reaches(grpc, "a lane")
	n.Logf("$ kubectl logs deployment/frontend\n%s", n.kubectl(n.west, "logs", pod, "--tail", "4"))
	n.webAnswers()
	return grpc
}

func (n twoNetworks) checkPasses() {
	n.Helper()
	const check = "check --context us-west --context eu-central"
	eventually(n.T, 3*time.Minute, "check to find no problem", func(ctx context.Context) error {
		out, err := n.federator(ctx, strings.Fields(check)...)
		if err == nil && strings.Contains(out, "WARNING") {
			err = errors.New(out)
		}
		return err
	})
	n.succeeds("gcp-eu", "status --context us-west")
}

// keepsInstallation shows that the commands are safe to repeat, and that the network cannot change.
func (n twoNetworks) keepsInstallation() {
	n.succeeds("would do nothing", "install --context eu-central --dry-run")
	n.succeeds("already linked", "join --context eu-central --to us-west --install --network gcp-eu")
	n.fails("cannot change its network", "install --context eu-central --network other")
	n.fails("cannot change its network", "join --context eu-central --to us-west --install --network other")
	n.succeeds("would delete Service "+gateways, "install --context eu-central --gateway-replicas 0 --dry-run")
	n.succeeds("checkout", "resolve shop/checkout --context us-west")
}

// gatewayPods returns the names of a cluster's gateway pods, and an error unless there are two and both are ready.
func (n twoNetworks) gatewayPods(ctx context.Context, c *cluster) (names []string, err error) {
	list, err := c.Core.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + gateways})
	if err != nil {
		return nil, err
	}
	for _, p := range list.Items {
		names, err = append(names, p.Name), errors.Join(err, c.isReady(ctx, p.Name))
	}
	if len(names) != 2 {
		err = errors.Join(err, fmt.Errorf("got the gateways %v, want two", names))
	}
	return names, err
}

// restartGateways replaces the gateways of both networks, one network at a time. No gRPC call may fail.
func (n twoNetworks) restartGateways(grpc client) {
	for _, c := range n.clusters {
		n.losing(0, "a rolling restart of the gateways in "+c.name, func() {
			old, err := n.gatewayPods(n.Context(), c)
			must.OK(n.T, err)
			_, err = n.world.Kubectl(n.Context(), c.name, "-n", namespace, "rollout", "restart", "deployment", gateways)
			must.OK(n.T, err)
			eventually(n.T, 5*time.Minute, "the old gateways in "+c.name+" to be gone", func(ctx context.Context) error {
				names, err := n.gatewayPods(ctx, c)
				if slices.ContainsFunc(names, func(name string) bool { return slices.Contains(old, name) }) {
					return fmt.Errorf("got %v", names)
				}
				return err
			})
			n.moreCalls(grpc, 25)
		})
		n.webAnswers()
	}
}

// moreCalls waits until a client has made so many further calls.
func (n twoNetworks) moreCalls(c client, count int) {
	n.Helper()
	want := len(c.calls()) + count
	eventually(n.T, 3*time.Minute, fmt.Sprint(count, " more calls"), func(context.Context) error {
		if got := len(c.calls()); got < want {
			return fmt.Errorf("%d are missing", want-got)
		}
		return nil
	})
}

// pauseReplicas stops every replica of both clusters. The gateways must stay ready, and keep carrying calls.
func (n twoNetworks) pauseReplicas(grpc client) {
	n.losing(0, "all replicas down", func() {
		must.OK(n.T, n.each(n.Context(), func(ctx context.Context, c *cluster) error {
			_, err := n.world.Kubectl(ctx, c.name, "-n", namespace, "scale", "statefulset", statefulSet, "--replicas=0")
			return errors.Join(err, controlplane.Until(ctx, 3*time.Minute, "the replicas to stop", func(ctx context.Context) error { return c.areReady(ctx, 0) }))
		}))
		n.moreCalls(grpc, 50) // longer than it takes the readiness probe to fail
		n.webAnswers()
		must.OK(n.T, n.each(n.Context(), func(ctx context.Context, c *cluster) error { _, err := n.gatewayPods(ctx, c); return err }))
	})
	for _, c := range n.clusters {
		n.succeeds("with 2 gateway(s)", "install --replicas 3 --context "+c.context)
	}
	n.checkPasses()
	n.reaches(grpc, "a lane")
}

// expectNothingIn fails if federator has left anything in a cluster but its CRDs.
func (n twoNetworks) expectNothingIn(c *cluster) {
	n.Helper()
	if _, err := c.Core.CoreV1().Namespaces().Get(n.Context(), namespace, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		n.Errorf("the namespace of federator remains in %s: %v", c.name, err)
	}
	n.until(c, "the objects of federator to be gone", func(ctx context.Context) error {
		left, err := n.world.Kubectl(ctx, c.name, "get", "--all-namespaces", "--show-labels", "clusterroles,clusterrolebindings,services,endpointslices,serviceimports")
		if i := strings.Index(left, "federator"); i >= 0 {
			return fmt.Errorf("found %.200s", left[i:])
		}
		return err
	})
}
