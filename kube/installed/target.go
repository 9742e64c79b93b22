package installed

import (
	"strings"

	"github.com/federator/federator/kube/laptop"
)

// Target is the installation that suggested commands are for. Every suggestion names its context and namespace, so
// that it cannot run against the wrong cluster.
type Target struct {
	Context, Namespace string
	// Helm is true if the StatefulSet comes from the Helm chart. HelmRelease is the name of its
	// release, or "" if a tool such as Argo CD applied the rendered chart.
	Helm        bool
	HelmRelease string
}

// TargetOf returns the target for commands that do not depend on how federator was installed.
func TargetOf(c *laptop.Cluster) Target { return Target{Context: c.Context, Namespace: c.Namespace} }

// In returns the target for the commands about another namespace.
func (t Target) In(namespace string) Target { return Target{Context: t.Context, Namespace: namespace} }

// Kubectl returns a kubectl command for the cluster.
func (t Target) Kubectl(args string) string {
	return "kubectl --context " + t.Context + " " + args
}

// KubectlInNamespace returns a kubectl command for federator's namespace.
func (t Target) KubectlInNamespace(args string) string {
	return t.Kubectl("-n " + t.Namespace + " " + args)
}

// Federator returns a federator command for the cluster. more follows the flags.
func (t Target) Federator(command, more string) string {
	s := "federator " + command + " --context " + t.Context
	if t.Namespace != "" && t.Namespace != laptop.DefaultNamespace {
		s += " --federator-namespace " + t.Namespace
	}
	return strings.TrimRight(s+" "+more, " ")
}
