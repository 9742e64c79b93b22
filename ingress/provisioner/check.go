package provisioner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/ingress/kubefeed"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

var (
	codeIngressDisabled = problem.ClusterRoutes.Declare("ingress-disabled", problem.Warning, "Ingress is disabled",
		problem.See("../ingress/set-up.md#on-kubernetes"))
	codeIngressController = problem.ClusterRoutes.Declare("ingress-controller", problem.Error, "Ingress controller is not ready")
	codeIngressCRDs       = problem.ClusterRoutes.Declare("ingress-crds", problem.Error|problem.Warning|problem.Info,
		"Ingress CRDs are missing or too old")
	codeGatewayNotProgrammed = problem.ClusterRoutes.Declare("gateway-not-programmed", problem.Warning, "Gateway is not programmed",
		problem.See("../ingress/set-up.md#when-a-gateway-is-not-programmed"))
	codeIngressInUse = problem.Installation.Declare("ingress-in-use", problem.Warning, "Gateways are still in use")
)

// Snapshot describes the ingress controller and the cluster's Gateways, as the command line sees them.
type Snapshot struct {
	Enabled bool
	// ControllerLacks says why the controller is not ready, or is "".
	ControllerLacks string
	// MissingKinds are the resources for ingress that the API server does not serve.
	MissingKinds []string
	// gateways are those of federator's classes.
	gateways []gateway.Gateway
}

// LookAtController finds out why the ingress controller is not ready. What the user may not read counts as in order.
func (s *Snapshot) LookAtController(ctx context.Context, c *laptop.Cluster) {
	if !s.Enabled {
		return
	}
	d, err := c.Core.AppsV1().Deployments(c.Namespace).Get(ctx, ingress.ComponentName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		s.ControllerLacks = "its Deployment does not exist"
	}
	if err != nil {
		return
	}
	rollout := installed.RolloutOf(d)
	if rollout.Available > 0 && rollout.Finished {
		return
	}
	s.ControllerLacks = cmp.Or(rollout.Refusal, "it has no ready pod")
	pods, err := c.Core.CoreV1().Pods(c.Namespace).List(ctx,
		metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + ingress.ComponentName})
	if err != nil {
		return
	}
	for _, p := range pods.Items {
		if reason := installed.PodProblem(installed.TargetOf(c), &p); reason != "" && installed.IsActive(&p) {
			s.ControllerLacks = "pod " + p.Name + ": " + reason
		}
	}
}

// Awaited returns what an installation is waiting for, or "".
func (s *Snapshot) Awaited() string {
	if s.ControllerLacks == "" {
		return ""
	}
	return "the ingress controller to be ready (" + s.ControllerLacks + ")"
}

// LookAtKinds finds the resources that the API server lacks.
func (s *Snapshot) LookAtKinds(ctx context.Context, c *laptop.Cluster) {
	if !s.Enabled {
		return
	}
	for _, k := range kubefeed.AllKinds() {
		r := k.Resource
		if !slices.Contains(installed.Served(ctx, c, r.Group, r.Version, r.Resource)[r.Resource], r.Version) {
			s.MissingKinds = append(s.MissingKinds, r.Resource)
		}
	}
}

// listGatewayAPI returns the objects of a kind. It returns none if the kind is not installed, or the user may not list it.
func listGatewayAPI[T any](ctx context.Context, c *laptop.Cluster, resource string) (objects []T) {
	list, err := c.Dynamic.Resource(schema.GroupVersion(gateway.GroupVersion).WithResource(resource)).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil
	}
	for _, item := range list.Items {
		var typed T
		if runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &typed) == nil {
			objects = append(objects, typed)
		}
	}
	return objects
}

// LookAtGateways finds the Gateways of federator's classes, and those that name its default class in vain.
func (s *Snapshot) LookAtGateways(ctx context.Context, c *laptop.Cluster) {
	ours := map[string]bool{ingress.ClassName: true}
	for _, class := range listGatewayAPI[gateway.GatewayClass](ctx, c, "gatewayclasses") {
		ours[class.Name] = class.Spec.ControllerName == ingress.ControllerName
	}
	s.gateways = slices.DeleteFunc(listGatewayAPI[gateway.Gateway](ctx, c, "gateways"), func(g gateway.Gateway) bool {
		return !ours[string(g.Spec.GatewayClassName)]
	})
}

func (s *Snapshot) gatewayNames() string {
	names := lists.Map(s.gateways, func(g gateway.Gateway) string { return g.Namespace + "/" + g.Name })
	return brief.List(names, installed.MaxNamed)
}

// Examine reports what keeps Gateways from running.
func (s *Snapshot) Examine(facts *installed.Facts) []feature.Problem {
	var out feature.Problems
	if !s.Enabled {
		if len(s.gateways) > 0 {
			out.Note(feature.Warning, codeIngressDisabled, "a controller for the Gateways "+s.gatewayNames(),
				"this installation has no ingress",
				facts.ViaChart("ingress.enabled=true", "run "+facts.Federator("install", "--ingress")))
		}
		return out
	}
	s.examineKinds(&out, facts)
	if s.ControllerLacks != "" {
		out.Note(feature.Error, codeIngressController, "a ready ingress controller",
			s.ControllerLacks+"; running Gateways keep working, but no certificate is renewed, and a replica that restarts serves no Gateway",
			"see "+facts.KubectlInNamespace("logs deployment/"+ingress.ComponentName))
	}
	listed := 0
	for _, g := range s.gateways {
		reason := whyNotProgrammed(&g)
		if reason == "" || listed == installed.MaxProblems {
			continue
		}
		listed++
		out.Note(feature.Warning, codeGatewayNotProgrammed, "Gateway "+g.Namespace+"/"+g.Name+" to be programmed", reason,
			"see "+facts.Kubectl("-n "+g.Namespace+" describe gateways."+gateway.GroupName+" "+g.Name))
	}
	return out
}

func (s *Snapshot) examineKinds(out *feature.Problems, facts *installed.Facts) {
	missing := slices.DeleteFunc(slices.Clone(s.MissingKinds), func(resource string) bool { return resource == edgepolicy.Plural })
	if len(missing) < len(s.MissingKinds) {
		out.Note(feature.Error, codeIngressCRDs, "the CustomResourceDefinition of EdgePolicy",
			"none, so a replica that starts serves no Gateway",
			facts.ViaChart("crds.federator=true", "run "+facts.Federator("install", "")))
	}
	severity := feature.Info
	if slices.Contains(missing, "gateways") || slices.Contains(missing, "httproutes") {
		severity = feature.Warning
	}
	if len(missing) > 0 {
		out.Note(severity, codeIngressCRDs, "the CustomResourceDefinitions of the Gateway API",
			"no current version of "+strings.Join(missing, ", "),
			"to use these kinds, install the Gateway API's standard channel (docs/ingress/set-up.md); no restart is needed")
	}
}

// whyNotProgrammed returns the first condition of a Gateway or of a listener that is not true, or "".
func whyNotProgrammed(g *gateway.Gateway) string {
	firstFalse := func(conditions []metav1.Condition, names ...string) string {
		for _, name := range names {
			if c := meta.FindStatusCondition(conditions, name); c != nil && c.Status != metav1.ConditionTrue {
				return fmt.Sprintf("%s: %.300s", c.Reason, c.Message)
			}
		}
		return ""
	}
	for _, listener := range g.Status.Listeners {
		if reason := firstFalse(listener.Conditions, "Accepted", "ResolvedRefs"); reason != "" {
			return "listener " + string(listener.Name) + ": " + reason
		}
	}
	return firstFalse(g.Status.Conditions, "Accepted", "Programmed")
}

// ExamineRemoval names the Gateways that would lose their controller.
func (s *Snapshot) ExamineRemoval() []feature.Problem {
	var out feature.Problems
	if s.Enabled && len(s.gateways) > 0 {
		out.Note(feature.Warning, codeIngressInUse, "no Gateways of federator",
			s.gatewayNames()+"; their pods and load balancers remain, but follow no change, and a pod that restarts serves nothing",
			"move their traffic, and then delete the Gateways, which deletes their Deployments and Services")
	}
	return out
}
