//go:build e2e && linux

package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/must"
)

// startSamples is how many pods of each kind are started.
const startSamples = 5

// idleSidecars are as many native sidecars as an injected pod has. They do nothing, so they show what the kubelet needs.
const idleSidecars = `initContainers: [
  {name: one, $image, args: [idle], restartPolicy: Always}, {name: two, $image, args: [idle], restartPolicy: Always}], `

// measure logs how much later a program starts with a sidecar, and the sidecar's memory. It asserts neither,
// because both depend on the machine.
func (s podSuite) measure() {
	const notInjected = "labels: {federator.dev/inject: disabled}"
	kinds := []struct{ name, metadata, sidecars string }{{"plain", notInjected, ""}, {"idle", notInjected, idleSidecars}, {"injected", "", ""}}
	times := map[string][]time.Duration{}
	for i := range startSamples {
		for _, kind := range kinds {
			// The kubelet looks at containers once a second, and has just done so. Spread the samples over that period.
			time.Sleep(time.Duration(i) * time.Second / startSamples)
			times[kind.name] = append(times[kind.name], s.timeToStart(fmt.Sprint(kind.name, "-", i), kind.metadata, kind.sidecars))
		}
	}
	for _, kind := range kinds {
		s.Logf("from creating a pod to the start of its program, %s: %v, median %s", kind.name, times[kind.name], result.Median(times[kind.name]))
	}
	s.gets("server", "http://"+s.serverIP, "server")
	for _, c := range s.ready("server").Status.InitContainerStatuses {
		s.Logf("memory of %s: %s", c.Name, memoryOf(c))
	}
}

func (s podSuite) timeToStart(name, metadata, sidecars string) time.Duration {
	pod := &corev1.Pod{}
	must.OK(s.T, yaml.Unmarshal([]byte(podYAML(name, metadata, sidecars+`restartPolicy: Never, containers: [{$app, args: [read, /]}]`)), pod))
	began := time.Now()
	_, err := s.Core.CoreV1().Pods(s.namespace).Create(s.Context(), pod, metav1.CreateOptions{})
	must.OK(s.T, err)
	s.succeeds(name)
	out, err := s.containerLog(s.Context(), s.namespace, name, "app", 10)
	must.OK(s.T, err)
	var started int64
	_, err = fmt.Sscanf(out, "started %d", &started)
	must.OK(s.T, err)
	s.delete(name)
	return time.UnixMilli(started).Sub(began).Round(10 * time.Millisecond)
}

// memoryOf returns the resident memory of a container's process, if the node is on this machine. RssFile is the
// program's code, which all sidecars of a node share.
func memoryOf(c corev1.ContainerStatus) string {
	_, id, _ := strings.Cut(c.ContainerID, "://")
	groups, _ := filepath.Glob("/proc/[0-9]*/cgroup") // the pattern is valid
	for _, path := range groups {
		if group, err := os.ReadFile(path); err != nil || !strings.Contains(string(group), id) {
			continue
		}
		status, _ := os.ReadFile(filepath.Join(filepath.Dir(path), "status")) // the process may have ended
		lines := slices.DeleteFunc(strings.Split(string(status), "\n"), func(line string) bool { return !strings.HasPrefix(line, "Rss") })
		return strings.Join(strings.Fields(strings.Join(lines, " ")), " ")
	}
	return "unknown"
}
