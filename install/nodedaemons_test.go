package install

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/node/daemon"
)

// The daemon works on node a. Each case has the node b, and at most one problem.
func TestCheckSaysWhyANodeHasNoDaemon(t *testing.T) {
	node := func(labels string) string {
		return "{apiVersion: v1, kind: Node, metadata: {name: b, labels: {" + labels + "}}}"
	}
	pod := func(name, spec, status string) string {
		return "{apiVersion: v1, kind: Pod, metadata: {name: " + name + ", namespace: kube-system, " +
			"labels: {app.kubernetes.io/name: federator-node}}, spec: {" + spec + "}, status: {" + status + "}}"
	}
	const ready = "conditions: [{type: Ready, status: 'True'}]"
	const meantForB = "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
		"{nodeSelectorTerms: [{matchFields: [{key: metadata.name, operator: In, values: [b]}]}]}}}"
	const refusal = "{apiVersion: v1, kind: Event, metadata: {name: e, namespace: kube-system}, message: no hostPID}"
	daemons := daemonObjects("federator-node", 1)[0]
	for want, objects := range map[string][]string{
		"":                                     {daemons, node(""), pod("b", "nodeName: b", ready)},
		"no such DaemonSet":                    {node("")},
		"on b, it has no pod":                  {daemons, node("")},
		"on b, its pod is refused: no hostPID": {daemons, node(""), refusal},
		"the operating system is windows":      {daemons, node("kubernetes.io/os: windows"), refusal},
		"on b, it cannot run, because Fargate": {daemons, node("eks.amazonaws.com/compute-type: fargate")},
		"on b, its pod is not ready (it is not scheduled: no memory)": {daemons, node(""),
			pod("b", meantForB, "conditions: [{type: PodScheduled, status: 'False', message: no memory}]")},
		"-n kube-system logs b --previous": {daemons, node(""),
			pod("b", "nodeName: b", "containerStatuses: [{state: {waiting: {reason: CrashLoopBackOff}}}]")},
	} {
		f := member("a")
		cluster := clusterOf(t, append(objects, nodeYAML("a", ""), pod("a", "nodeName: a", ready))...)
		f.features = []installed.Snapshot{lookAtNodeDaemons(t.Context(), cluster)}
		problems := Examine(f)
		if got := problemsText(problems); len(problems) != min(len(want), 1) || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestADaemonIsDisconnectedUntilItLogsAConnection(t *testing.T) {
	var text strings.Builder
	log := slog.New(slog.NewJSONHandler(&text, nil))
	log.Warn(daemon.DisconnectedMessage, "error", errors.New("no route"))
	log.Warn("something else", "error", "other")
	if got := disconnectedBy([]byte(text.String())); got != "no route" {
		t.Errorf("got %q, want the error", got)
	}
	log.Info(daemon.ConnectedMessage)
	if got := disconnectedBy([]byte(text.String())); got != "" {
		t.Errorf("got %q after a connection", got)
	}
}
