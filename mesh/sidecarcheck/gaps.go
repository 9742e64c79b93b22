package sidecarcheck

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/capture"
	"github.com/federator/federator/mesh/inject"
)

var codeCaptureIncomplete = problem.Sidecars.Declare("capture-incomplete", problem.Warning|problem.Info, "Capture rules are incomplete",
	problem.See("../install/providers.md#kernels"))

// maxKernels limits the logs that are read.
const maxKernels = 10

// nodeGaps are the gaps of the nodes that have one kernel.
type nodeGaps struct {
	nodes []string
	gaps  []capture.Gap
}

// lookAtGaps reads the start of the agent's log in one pod for each kernel. Only the pod knows, because the rules are in its
// network namespace.
func (in *injectionFacts) lookAtGaps(ctx context.Context, c *laptop.Cluster) {
	if len(in.injected) == 0 {
		return
	}
	kernels := map[string]string{}
	if nodes, err := c.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{}); err == nil { // otherwise all count as alike
		for _, n := range nodes.Items {
			kernels[n.Name] = n.Status.NodeInfo.OSImage + " " + n.Status.NodeInfo.KernelVersion
		}
	}
	found := map[string]int{}
	for _, p := range in.injected {
		i, known := found[kernels[p.node]]
		switch {
		case known && !slices.Contains(in.gaps[i].nodes, p.node):
			in.gaps[i].nodes = append(in.gaps[i].nodes, p.node)
		case !known && p.ready && len(found) < maxKernels:
			options := &corev1.PodLogOptions{Container: inject.AgentContainer, LimitBytes: new(int64(64 << 10))}
			log, err := c.Core.CoreV1().Pods(p.namespace).GetLogs(p.name, options).DoRaw(ctx)
			if err != nil {
				in.unseen = errors.Join(in.unseen, fmt.Errorf("read the log of pod %s/%s: %w", p.namespace, p.name, err))
			}
			found[kernels[p.node]] = len(in.gaps)
			in.gaps = append(in.gaps, nodeGaps{nodes: []string{p.node}, gaps: gapsIn(log)})
		}
	}
}

// gapsIn returns the gaps that an agent has logged.
func gapsIn(log []byte) []capture.Gap {
	lacks := map[string]bool{}
	for line := range bytes.Lines(log) {
		var record struct{ Msg, Lacks string }
		if json.Unmarshal(line, &record) == nil && record.Msg == capture.GapMessage {
			lacks[record.Lacks] = true
		}
	}
	return slices.DeleteFunc(capture.AllGaps(), func(gap capture.Gap) bool { return !lacks[gap.Lacks] })
}

func (in *injectionFacts) examineGaps(out *feature.Problems) {
	for _, kernel := range in.gaps {
		for _, gap := range kernel.gaps {
			severity, action := feature.Warning, "use a kernel that has it, and then replace the pods; mTLS and access policies work without it"
			if gap.Minor {
				severity, action = feature.Info, "no action is needed, except to label such pods "+inject.InjectLabel+"="+inject.Disabled
			}
			out.Note(severity, codeCaptureIncomplete, "a kernel with "+gap.Lacks+" on node "+brief.List(kernel.nodes, installed.MaxNamed),
				"the kernel lacks it, so "+gap.Effect, action)
		}
	}
}
