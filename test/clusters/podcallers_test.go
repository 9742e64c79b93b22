//go:build e2e && linux

package clusters

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// loadProgram gives all nodes the image of podprogram.
func (f *federation) loadProgram(t *testing.T) {
	t.Helper()
	program := filepath.Join(t.TempDir(), "podprogram")
	must.OK(t, controlplane.BuildStatic(t.Context(), "podprogram", program))
	f.loadImage(t, controlplane.Image{Names: []string{programImage}, Program: program})
}

// podCaller is a Deployment whose pod prints each of its calls, as "podprogram call" does.
type podCaller struct {
	*shop
	in       *cluster
	workload string
}

type printedCall struct {
	began, ended time.Time
	answer, line string
}

// deployCaller runs a command in the image of podprogram. The pod sees some directories of this machine, for a language's runtime.
func (s *shop) deployCaller(c *cluster, name string, command []string, directories ...string) podCaller {
	s.Helper()
	container := corev1.Container{Name: "caller", Image: programImage, ImagePullPolicy: corev1.PullNever, Command: command}
	spec := corev1.PodSpec{TerminationGracePeriodSeconds: new(int64(0))}
	for i, path := range directories {
		volume := corev1.Volume{Name: fmt.Sprint("v", i), HostPath: &corev1.HostPathVolumeSource{Path: path}}
		spec.Volumes = append(spec.Volumes, volume)
		container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{Name: volume.Name, MountPath: path, ReadOnly: true})
	}
	spec.Containers = []corev1.Container{container}
	labels := map[string]string{"app": name}
	_, err := c.Core.AppsV1().Deployments(s.namespace).Create(s.Context(), &appsv1.Deployment{Name: name, Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{Labels: labels, Spec: spec},
	}}, metav1.CreateOptions{})
	must.OK(s.T, err)
	return podCaller{s, c, name}
}

// deployRuntimes runs the callers in Python and Java, with this machine's runtimes.
func (s *shop) deployRuntimes(c *cluster, pythonURL, javaURL string) []podCaller {
	s.Helper()
	sources := must.Get(filepath.Abs("testdata/callers"))
	libraries, _ := filepath.Glob("/lib*") // the pattern is valid
	with := func(program, code string) []string {
		return append([]string{filepath.Dir(filepath.Dir(program)), code}, libraries...)
	}
	python := strings.TrimSpace(string(must.Get(exec.Command("python3", "-c", "import sys; print(sys.executable)").Output())))
	java := must.Get(filepath.EvalSymlinks(must.Get(exec.LookPath("java"))))
	classes := s.TempDir()
	if out, err := exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-d", classes, sources+"/Caller.java").CombinedOutput(); err != nil {
		s.Fatalf("javac: %v: %s", err, out)
	}
	runJava := []string{java, "-Xmx64m", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", classes, "Caller", javaURL}
	return []podCaller{
		s.deployCaller(c, "python-kept", []string{python, sources + "/caller.py", pythonURL}, with(python, sources)...),
		s.deployCaller(c, "java-kept", runJava, with(java, classes)...),
	}
}

func (p podCaller) remove() {
	must.OK(p.T, p.in.Core.AppsV1().Deployments(p.namespace).Delete(p.Context(), p.workload, metav1.DeleteOptions{}))
}

// endedAfter returns the calls that have ended since a time, in that order.
func (p podCaller) endedAfter(ctx context.Context, since time.Time) (calls []printedCall, err error) {
	pods := p.in.Core.CoreV1().Pods(p.namespace)
	list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: "app=" + p.workload})
	if err != nil || len(list.Items) != 1 {
		return nil, fmt.Errorf("expected one pod of %s: %v", p.workload, err)
	}
	printed, err := pods.GetLogs(list.Items[0].Name, &corev1.PodLogOptions{SinceTime: new(metav1.NewTime(since))}).DoRaw(ctx)
	for line := range strings.Lines(string(printed)) {
		var began, ended int64
		var answer string
		if _, err := fmt.Sscan(line, &began, &ended, &answer); err == nil && ended >= since.UnixMilli() {
			calls = append(calls, printedCall{time.UnixMilli(began), time.UnixMilli(ended), answer, line})
		}
	}
	return calls, err
}

// awaitAnswersOf waits until a cluster has answered all calls of the last 3 s.
func (p podCaller) awaitAnswersOf(c *cluster) {
	p.Helper()
	eventually(p.T, 3*time.Minute, p.workload+" to be answered by "+c.name, func(ctx context.Context) error {
		calls, err := p.endedAfter(ctx, time.Now().Add(-3*time.Second))
		for _, call := range calls {
			if !strings.Contains(call.answer, "-"+c.name+"-") {
				return fmt.Errorf("found %s", call.answer)
			}
		}
		if len(calls) < 10 {
			return fmt.Errorf("found %d calls: %v", len(calls), err)
		}
		return nil
	})
}
