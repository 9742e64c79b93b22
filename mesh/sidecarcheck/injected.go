package sidecarcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

var codeInjected = problem.Installation.Declare("injected", problem.Warning, "Sidecars are still in use")

// injectedFacts say what would be affected if the replicas no longer served sidecars.
type injectedFacts struct {
	// labelled are the namespaces that ask for sidecars. pods counts the injected pods of each namespace.
	labelled []string
	pods     map[string]int
	// unseen says why some may be missing.
	unseen string
}

// LookAtInjected finds the pods and namespaces that depend on the replicas for their transparent sidecars.
func LookAtInjected(ctx context.Context, c *laptop.Cluster) installed.Snapshot {
	s := &injectedFacts{pods: map[string]int{}}
	err := installed.EachPod(ctx, c, metav1.ListOptions{LabelSelector: inject.InjectedLabel}, func(p *corev1.Pod) {
		if inject.Has(p) && installed.IsActive(p) {
			s.pods[p.Namespace]++
		}
	})
	if err != nil {
		s.unseen = err.Error()
	}
	namespaces, err := labelledNamespaces(ctx, c)
	if err != nil {
		s.unseen = err.Error()
	}
	s.labelled = namespaceNames(namespaces)
	return s
}

// labelledNamespaces returns the namespaces whose pods get a sidecar.
func labelledNamespaces(ctx context.Context, c *laptop.Cluster) ([]corev1.Namespace, error) {
	list, err := c.Core.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: inject.InjectLabel + "=" + inject.Enabled})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(n corev1.Namespace) bool {
		return n.Name == c.Namespace || n.Name == metav1.NamespaceSystem
	}), nil
}

// Examine names the pods and namespaces that depend on the replicas for their sidecars.
func (s *injectedFacts) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	if namespaces := s.labelled; len(namespaces) > 0 {
		out.Note(feature.Warning, codeInjected, "no namespaces that ask for sidecars",
			"the label "+inject.InjectLabel+" on "+brief.List(namespaces, installed.MaxNamed)+
				"; their new pods will have no sidecar, and so no mTLS and no access policy, or cannot be created while the webhook remains",
			facts.Kubectl("label namespace "+strings.Join(namespaces, " ")+" "+inject.InjectLabel+"-"))
	}
	var counts, steps []string
	for _, namespace := range slices.Sorted(maps.Keys(s.pods)) {
		counts = append(counts, fmt.Sprintf("%d in %s", s.pods[namespace], namespace))
		steps = append(steps, facts.In(namespace).KubectlInNamespace("rollout restart deployment,statefulset,daemonset"))
	}
	if len(counts) > 0 {
		out.Note(feature.Warning, codeInjected, "no pods with a sidecar",
			brief.List(counts, installed.MaxNamed)+
				"; they will not reach new endpoints, and their calls will fail when their certificates expire",
			"make strict ports permissive, remove the label "+inject.InjectLabel+", and then replace the pods:\n"+
				strings.Join(steps[:min(len(steps), installed.MaxProblems)], "\n"))
	}
	if s.unseen != "" {
		out.Note(feature.Warning, codeInjected, "no pods with a sidecar", "they cannot all be listed: "+s.unseen,
			"replace the pods of "+facts.Kubectl("get pods --all-namespaces -l "+inject.InjectedLabel))
	}
	return out
}
