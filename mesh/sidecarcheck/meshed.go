package sidecarcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

const (
	// sidecarLabel and sidecarName are what "federator mesh" gives to pods with a sidecar.
	sidecarLabel, sidecarName = "federator.dev/sidecar", "federator"
	// sidecarStartup is how long a running sidecar may take to become ready.
	sidecarStartup = time.Minute

	howToRaiseMemory = "run the workload's mesh command again with a higher --sidecar-memory"
)

// brokenSidecar is the sidecars of one workload that fail for one reason.
type brokenSidecar struct {
	namespace, severity string
	pods                []string
	found, action       string
}

// sidecarFacts are what is known of the sidecars in all namespaces.
type sidecarFacts struct {
	broken map[string]*brokenSidecar
	// unseen says why some or all of them were not looked at.
	unseen string
}

// LookAtMeshed finds the sidecars of "federator mesh" that do not run. Pods from before the label existed are found
// only while they are pending, because listing all pods of a large cluster takes too long.
func LookAtMeshed(ctx context.Context, c *laptop.Cluster, now time.Time) installed.Snapshot {
	s := &sidecarFacts{broken: map[string]*brokenSidecar{}}
	visit := func(p *corev1.Pod) { s.add(installed.TargetOf(c).In(p.Namespace), p, now) }
	for _, options := range []metav1.ListOptions{{LabelSelector: sidecarLabel}, {LabelSelector: "!" + sidecarLabel, FieldSelector: "status.phase=Pending"}} {
		if err := installed.EachPod(ctx, c, options, visit); err != nil {
			s.unseen = err.Error()
		}
	}
	return s
}

func (s *sidecarFacts) add(at installed.Target, p *corev1.Pod, now time.Time) {
	i := slices.IndexFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == sidecarName })
	if i < 0 || !installed.IsActive(p) {
		return
	}
	found, action := sidecarProblem(at, p.Name, &p.Status.InitContainerStatuses[i], now)
	severity := feature.Error
	ended := p.Status.InitContainerStatuses[i].LastTerminationState.Terminated
	if found == "" && ended != nil && ended.Reason == "OOMKilled" {
		for _, kill := range feature.Visible([]feature.Problem{feature.OutOfMemory(ended.FinishedAt.Time)}, now) {
			severity = kill.GetSeverity()
			found = kill.GetFound()
			action = howToRaiseMemory
		}
	}
	if found == "" {
		return
	}
	workload := p.Namespace + "/" + p.Name
	if owner := metav1.GetControllerOf(p); owner != nil {
		workload = p.Namespace + "/" + owner.Name
	}
	if known := s.broken[workload]; known == nil || known.severity != feature.Error && severity == feature.Error {
		s.broken[workload] = &brokenSidecar{namespace: p.Namespace, severity: severity, found: found, action: action}
	}
	b := s.broken[workload]
	b.pods = append(b.pods, p.Name)
}

// sidecarProblem says why a sidecar does not do its work and what to do; nothing if it does, or is
// still starting.
func sidecarProblem(at installed.Target, pod string, s *corev1.ContainerStatus, now time.Time) (found, action string) {
	logs := at.KubectlInNamespace("logs " + pod + " -c " + sidecarName)
	waiting, ended := s.State.Waiting, s.State.Terminated
	if waiting != nil && waiting.Reason == "CrashLoopBackOff" {
		ended = s.LastTerminationState.Terminated
		logs = logs + " --previous"
	}
	switch {
	case ended != nil && ended.Reason == "OOMKilled":
		return "it ran out of memory", howToRaiseMemory
	case ended != nil:
		return fmt.Sprintf("it crashed with exit code %d, after %d restarts", ended.ExitCode, s.RestartCount), "see " + logs
	case waiting != nil && strings.Contains(waiting.Reason, "Image"):
		return "its image " + s.Image + " cannot be pulled: " + reasonOf(waiting),
			"put the image in a registry that the nodes reach, and run the workload's mesh command again with --image"
	case waiting != nil && !slices.Contains([]string{"", "PodInitializing", "ContainerCreating"}, waiting.Reason):
		return "it does not start: " + reasonOf(waiting), "see " + at.KubectlInNamespace("describe pod "+pod)
	case s.State.Running != nil && !s.Ready && now.Sub(s.State.Running.StartedAt.Time) > sidecarStartup:
		return "it runs, but does not listen: it has probably received no configuration from a replica", "see " + logs
	}
	return "", ""
}

func reasonOf(w *corev1.ContainerStateWaiting) string {
	if w.Message == "" {
		return w.Reason
	}
	return w.Reason + " (" + w.Message + ")"
}

// Examine reports the workloads whose sidecar does not run.
func (s *sidecarFacts) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	workloads := slices.Sorted(maps.Keys(s.broken))
	for i, workload := range workloads[:min(len(workloads), installed.MaxProblems)] {
		b := s.broken[workload]
		is := b.found
		if rest := len(workloads) - installed.MaxProblems; i == installed.MaxProblems-1 && rest > 0 {
			is += fmt.Sprintf("; the sidecars of %d more workloads fail too", rest)
		}
		out.Note(b.severity, codeSidecar, "a running sidecar in pod "+brief.List(b.pods, 3)+" of namespace "+b.namespace, is, b.action)
	}
	if s.unseen != "" {
		out.Note(feature.Info, codeSidecarsUnknown, "to check the sidecars in all namespaces", s.unseen,
			"see "+facts.Kubectl("get pods --all-namespaces -l "+sidecarLabel))
	}
	return out
}
