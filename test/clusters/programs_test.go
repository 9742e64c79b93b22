//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/inject"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

const debianImage = controlplane.SampleImage

// application is testdata/programs.yaml in the namespace shop.
type application struct {
	space
	federation *federation
	// legacy has the pod report, which never gets a sidecar, and the packet captures.
	legacy space
}

// TestProgramsGoFromPlaintextToStrictMTLS takes the steps of docs/mesh/sidecars.md under load, and logs what the commands print.
func TestProgramsGoFromPlaintextToStrictMTLS(t *testing.T) {
	a := startApplication(t)
	a.federator("ca", "set", "--workload", "2m", "--yes") // a new root waits until the certificates have expired
	a.expectOnTheWire("without-sidecars", true)

	load := a.startLoad()
	load.during("injecting the servers", func() {
		a.kubectl("label", "namespace", a.namespace, inject.InjectLabel+"="+inject.Enabled)
		a.roll("web")
	})
	load.during("refusing to make web strict", func() {
		a.expectRefusal(`pod shop/front-\S+ \(deployment/front\) called port 80 in cluster us-west in plaintext`, "mtls", "require", "shop/web")
	})
	load.during("injecting the callers", func() { a.roll("front", "postgres", "redis", "tools") })
	a.expectOnTheWire("permissive", false)
	for _, p := range programs {
		a.expect(a.call(t.Context(), a.legacy, "report", p, "legacy"))
	}
	a.expectRefusal(`pod legacy/report called port 6379`, "mtls", "require", "shop/redis")
	a.explain(`yes: every endpoint has a sidecar`, "shop/"+a.pod("front").Name, "web:80")

	load.during("making the ports strict", a.makeStrict)
	a.expectOnTheWire("strict", false)
	load.during("rolling a Deployment", func() { a.roll("web") })
	load.during("denying by default", a.denyByDefault)
	load.during("rotating the root", a.rotateRoot)
	load.during("restarting the replicas one by one", func() {
		a.kubectl("-n", namespace, "rollout", "restart", "statefulset/"+statefulSet)
		a.kubectl("-n", namespace, "rollout", "status", "statefulset/"+statefulSet, "--timeout", "5m")
	})
	load.during("restarting all replicas at once", func() {
		a.kubectl("-n", namespace, "delete", "pod", firstPod, statefulSet+"-1", statefulSet+"-2")
		eventually(t, 5*time.Minute, "the replicas to be ready", func(ctx context.Context) error { return a.areReady(ctx, replicas) })
		a.roll("web") // which fails unless the sidecars have reconnected
	})
}

func startApplication(t *testing.T) *application {
	f, c := openSidecarCluster(t)
	if f.world != nil { // an existing cluster must have the image
		loadDebianImage(t, c)
	}
	_, err := f.federator(t.Context(), "install", "--context", c.context, "--replicas", fmt.Sprint(replicas))
	must.OK(t, err)
	c.injectedSpace(t, "trial") // waits for the webhook
	a := &application{space: c.plainSpace(t, "shop"), federation: f, legacy: c.plainSpace(t, "legacy")}
	a.kubectl("apply", "-f", "testdata/programs.yaml")
	a.legacy.apply(`{apiVersion: v1, kind: Pod, metadata: {name: report}, `+
		`spec: {terminationGracePeriodSeconds: 0, containers: [{name: tools, image: %q, command: [/bin/sleep, infinity]}]}}`, debianImage)
	a.legacy.ready("report")
	a.awaitRollout("web", "front", "postgres", "redis", "tools")
	return a
}

func loadDebianImage(t *testing.T, c *cluster) {
	image := filepath.Join(t.TempDir(), "debian.tar")
	must.OK(t, controlplane.WriteSampleImage(t.Context(), image))
	must.OK(t, c.real.Load(t.Context(), image))
}

// expect lets the test go on after an error, because the steps before the next one take minutes.
func (a *application) expect(err error) {
	a.Helper()
	if err != nil {
		a.Error(err)
	}
}

func (a *application) expectSoon(what string, try func(context.Context) error) {
	a.Helper()
	a.expect(controlplane.Until(a.Context(), 2*time.Minute, what, try))
}

func (a *application) kubectl(args ...string) {
	a.Helper()
	program := "kubectl"
	if world := a.federation.world; world != nil {
		program = world.Program(program)
	}
	target := []string{"--kubeconfig", a.federation.kubeconfig, "--context", a.context, "--cache-dir", a.federation.dir, "-n", a.namespace}
	if out, err := exec.CommandContext(a.Context(), program, append(target, args...)...).CombinedOutput(); err != nil {
		a.Fatalf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// tryFederator returns what a command prints, on success or failure.
func (a *application) tryFederator(ctx context.Context, args ...string) (string, error) {
	out, err := a.federation.federator(ctx, append(args, "--context", a.context)...)
	if err != nil {
		return err.Error(), err
	}
	return out, nil
}

// federator repeats a command until it succeeds.
func (a *application) federator(args ...string) {
	a.Helper()
	a.awaitOutput(true, "", args...)
}

func (a *application) expectRefusal(pattern string, args ...string) {
	a.Helper()
	a.awaitOutput(false, pattern, args...)
}

func (a *application) explain(pattern string, args ...string) {
	a.Helper()
	a.awaitOutput(true, pattern, append([]string{"explain"}, args...)...)
}

// awaitOutput repeats a command until it prints what is expected. A command that must fail may never succeed.
func (a *application) awaitOutput(succeeds bool, pattern string, args ...string) {
	a.Helper()
	var out string
	a.expectSoon("federator "+strings.Join(args, " "), func(ctx context.Context) (err error) {
		out, err = a.tryFederator(ctx, args...)
		if err == nil && !succeeds {
			a.Fatalf("federator %s was not refused:\n%s", strings.Join(args, " "), out)
		}
		if succeeds != (err == nil) || !regexp.MustCompile(pattern).MatchString(out) {
			wait.For(ctx, 3*time.Second)
			return errors.New(out)
		}
		return nil
	})
	a.Logf("$ federator %s\n%s", strings.Join(args, " "), out)
}

// roll replaces the pods of Deployments one by one, and expects that the new ones have sidecars.
func (a *application) roll(deployments ...string) {
	a.Helper()
	a.kubectl(append([]string{"rollout", "restart", "deployment"}, deployments...)...)
	a.awaitRollout(deployments...)
	for _, name := range deployments {
		if pod := a.pod(name); !inject.Has(pod) {
			a.Fatalf("pod %s has no sidecar", pod.Name)
		}
	}
}

// awaitRollout also waits until the old pods are gone.
func (a *application) awaitRollout(deployments ...string) {
	a.Helper()
	for _, name := range deployments {
		a.kubectl("rollout", "status", "deployment/"+name, "--timeout", "5m")
	}
	eventually(a.T, 3*time.Minute, "the old pods to end", func(ctx context.Context) error {
		pods, err := a.Core.CoreV1().Pods(a.namespace).List(ctx, metav1.ListOptions{})
		for i := 0; err == nil && i < len(pods.Items); i++ {
			if pods.Items[i].DeletionTimestamp != nil {
				err = fmt.Errorf("pod %s is terminating", pods.Items[i].Name)
			}
		}
		return err
	})
}

// pod returns one pod of a Deployment.
func (a *application) pod(deployment string) *corev1.Pod {
	a.Helper()
	pods, err := a.Core.CoreV1().Pods(a.namespace).List(a.Context(), metav1.ListOptions{LabelSelector: "app=" + deployment})
	must.OK(a.T, err)
	if len(pods.Items) == 0 {
		a.Fatalf("Deployment %s has no pod", deployment)
	}
	return &pods.Items[0]
}

// makeStrict needs no --force once the pod report has stopped calling.
func (a *application) makeStrict() {
	for _, p := range programs {
		a.federator("mtls", "require", "shop/"+p.service, "--window", "40s")
	}
	for _, p := range programs {
		a.awaitDenial(a.legacy, "report", p)
	}
	a.federator("mtls", "list")
	a.explain(`denied: the port is strict`, "legacy/report", "web.shop:80")
}

func (a *application) awaitDenial(from space, pod string, p program) {
	a.Helper()
	a.expectSoon(p.service+" to reject "+pod, func(ctx context.Context) error {
		err := a.call(ctx, from, pod, p, "denied")
		switch {
		case err == nil:
			return errors.New("the call succeeded")
		case !regexp.MustCompile(p.rejection).MatchString(err.Error()):
			return err
		}
		return nil
	})
}

// rotateRoot returns when the old root is no longer trusted.
func (a *application) rotateRoot() {
	status, err := a.tryFederator(a.Context(), "ca", "status")
	must.OK(a.T, err)
	old := regexp.MustCompile(`(?m)^root +(\w+) +active`).FindStringSubmatch(status)
	if old == nil {
		a.Fatalf("found no root in:\n%s", status)
	}
	a.federator("ca", "rotate", "root", "--yes")
	eventually(a.T, 15*time.Minute, "the old root to be removed", func(ctx context.Context) error {
		status, err := a.tryFederator(ctx, "ca", "status")
		if err != nil || strings.Contains(status, old[1]) {
			wait.For(ctx, 5*time.Second)
			return errors.New(status)
		}
		return nil
	})
	a.federator("ca", "set", "--workload", "1h", "--yes")
	a.expect(a.call(a.Context(), a.space, a.pod("tools").Name, postgresProgram, "rotated")) // with a new handshake
}

func (a *application) denyByDefault() {
	const policy = `{apiVersion: federator.dev/v1alpha1, kind: AccessPolicy, metadata: {name: %s}, spec: %s}`
	front, tools := "shop/"+a.pod("front").Name, a.pod("tools").Name
	a.apply(policy, "front", `{targetRefs: [{kind: Service, name: front}], allow: [{name: public, ports: [80]}]}`)
	a.apply(policy, "data", `{targetRefs: [{kind: Service, name: postgres}], allow: [{name: tools, callers: [shop/tools]}]}`)
	a.apply(policy, "web", `{targetRefs: [{kind: Service, name: web}], allow: [{name: front, callers: [shop/front]}]}`)
	a.apply(policy, "default-deny", `{defaultDeny: true, dryRun: true}`)
	a.explain(`would be denied`, "shop/"+tools, a.pod("redis").Status.PodIP+":6379")
	a.apply(policy, "default-deny", `{defaultDeny: true}`)
	a.awaitDenial(a.space, tools, redisProgram)
	a.awaitDenial(a.space, tools, webProgram)
	a.expect(a.call(a.Context(), a.space, tools, postgresProgram, "allowed"))
	a.explain(`allowed: rule allow\[0\] \(front\)`, front, "web:80")
	a.explain(`denied: no allow rule matches`, "shop/"+tools, "web:80")
	a.explain(`TCP: the port declares no protocol`, "shop/"+tools, "postgres:5432")
	a.explain(`outside the cluster`, front, "192.0.2.10:443")
	report, _ := a.tryFederator(a.Context(), "check") // it fails if it finds anything
	a.Log(report)
	if found := regexp.MustCompile(`(access|mtls)-[a-z-]+`).FindString(report); found != "" {
		a.Errorf("check reports %s", found)
	}
}
