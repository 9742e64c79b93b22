package install

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/node/daemon"
)

var codeNodeDaemon = problem.Installation.Declare("node-daemon", problem.Warning, "Node daemon is not running",
	problem.See("installation.md#the-node-daemon"))

const nodeDaemonSelector = "app.kubernetes.io/name=" + kubenames.NodeDaemon

// nodeDaemons has the pods of the DaemonSet, and the nodes that should have one.
type nodeDaemons struct {
	// unseen says why they could not be read.
	unseen error
	nodes  []corev1.Node
	// pods are by node, and refusal says why the DaemonSet last failed to create one.
	pods    map[string]*corev1.Pod
	refusal string
	// sampled is a node with a ready pod, and disconnected says why that pod reaches no replica. The replicas report the daemons that
	// fail to connect while others succeed, but cannot tell a cluster in which all fail from one without daemons.
	sampled, disconnected string
}

func lookAtNodeDaemons(ctx context.Context, c *laptop.Cluster) *nodeDaemons {
	const namespace = kubenames.NodeDaemonNamespace
	core := c.Core.CoreV1()
	_, err := c.Core.AppsV1().DaemonSets(namespace).Get(ctx, kubenames.NodeDaemon, metav1.GetOptions{})
	nodes, nodesErr := core.Nodes().List(ctx, metav1.ListOptions{})
	pods, podsErr := core.Pods(namespace).List(ctx, metav1.ListOptions{LabelSelector: nodeDaemonSelector})
	d := &nodeDaemons{unseen: cmp.Or(err, nodesErr, podsErr), pods: map[string]*corev1.Pod{}}
	if d.unseen != nil {
		return d
	}
	d.nodes = nodes.Items
	for _, p := range pods.Items {
		node := nodeOfDaemon(&p)
		if d.pods[node] == nil || installed.IsActive(&p) {
			d.pods[node] = &p
		}
		if d.sampled == "" && isReady(&p) {
			d.sampled = node
			options := &corev1.PodLogOptions{SinceSeconds: new(int64(150)), TailLines: new(int64(100))}
			log, _ := core.Pods(namespace).GetLogs(p.Name, options).DoRaw(ctx) // the replicas' own check does not depend on it
			d.disconnected = disconnectedBy(log)
		}
	}
	refusals := metav1.ListOptions{FieldSelector: "reason=FailedCreate,involvedObject.name=" + kubenames.NodeDaemon}
	if events, err := core.Events(namespace).List(ctx, refusals); err == nil && len(events.Items) > 0 {
		byTime := func(a, b corev1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) }
		d.refusal = slices.MaxFunc(events.Items, byTime).Message
	}
	return d
}

// nodeOfDaemon returns the node of a DaemonSet's pod. Until the pod is scheduled, only its affinity has that.
func nodeOfDaemon(p *corev1.Pod) string {
	if a := p.Spec.Affinity; a != nil && a.NodeAffinity != nil && a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
		for _, term := range a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
			for _, field := range term.MatchFields {
				if field.Key == metav1.ObjectNameField && len(field.Values) == 1 {
					return field.Values[0]
				}
			}
		}
	}
	return p.Spec.NodeName
}

func isReady(p *corev1.Pod) bool {
	return installed.IsActive(p) && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// disconnectedBy returns the error with which a daemon's log ends, or "" if the daemon has connected since.
func disconnectedBy(log []byte) (cause string) {
	for line := range bytes.Lines(log) {
		var entry struct{ Msg, Error string }
		_ = json.Unmarshal(line, &entry) // another line has no message
		switch entry.Msg {
		case daemon.DisconnectedMessage:
			cause = entry.Error
		case daemon.ConnectedMessage:
			cause = ""
		}
	}
	return cause
}

// Examine implements [installed.Snapshot].
func (d *nodeDaemons) Examine(facts *installed.Facts) []feature.Problem {
	const expected = "a working pod of the DaemonSet " + kubenames.NodeDaemon + " on every node"
	var out feature.Problems
	switch {
	case apierrors.IsNotFound(d.unseen):
		out.Note(warning, codeNodeDaemon, expected, "no such DaemonSet", facts.Reinstall())
	case d.unseen != nil:
		out.Note(warning, codeNodeDaemon, expected, "that could not be checked: "+d.unseen.Error(), "use an administrator's context")
	}
	system := facts.In(kubenames.NodeDaemonNamespace)
	byFault := map[[2]string][]string{}
	for _, n := range d.nodes {
		if found, action := d.faultOf(&n, system); found != "" {
			fault := [2]string{found, action}
			byFault[fault] = append(byFault[fault], n.Name)
		}
	}
	faults := slices.SortedFunc(maps.Keys(byFault), func(a, b [2]string) int { return cmp.Compare(a[0], b[0]) })
	for _, fault := range faults[:min(len(faults), installed.MaxProblems)] {
		out.Note(warning, codeNodeDaemon, expected, "on "+brief.List(byFault[fault], installed.MaxNamed)+", "+fault[0], fault[1])
	}
	return out
}

// faultOf says why the daemon does not work on a node, and what to do. Both are empty if it does.
func (d *nodeDaemons) faultOf(n *corev1.Node, system installed.Target) (found, action string) {
	const moveAway = "run the callers and servers of exported services on other nodes"
	p := d.pods[n.Name]
	switch os := n.Labels[corev1.LabelOSStable]; {
	case os != "" && os != "linux":
		return "it cannot run, because the operating system is " + os, moveAway
	case n.Labels["eks.amazonaws.com/compute-type"] == "fargate" || n.Labels["type"] == "virtual-kubelet":
		return "it cannot run, because Fargate and other virtual nodes run no DaemonSet", moveAway
	case p == nil && d.refusal != "":
		return "its pod is refused: " + brief.Clip(d.refusal, 600, "..."), "exempt the DaemonSet from that policy or quota"
	case p == nil:
		return "it has no pod", "see " + system.KubectlInNamespace("describe daemonset "+kubenames.NodeDaemon)
	case !isReady(p):
		return "its pod is not ready" + parenthesized(installed.PodProblem(system, p)),
			"see " + system.KubectlInNamespace("describe pods -l "+nodeDaemonSelector)
	case n.Name == d.sampled && d.disconnected != "":
		return "it reaches no replica: " + brief.Clip(brief.ASCII(d.disconnected), 600, "..."),
			"once the replicas are ready, the nodes must reach the cluster's DNS, and TCP ports 7443 and 7444 of the replicas"
	}
	return "", ""
}
