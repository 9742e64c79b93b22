package link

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
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/edgepolicy"
	"github.com/federator/federator/internal/ingress/kubefeed"
	"github.com/federator/federator/kube/laptop"
)

// Problem ingress-disabled: Gateways name federator's class, but the installation has no [ingress](ingress.md#on-kubernetes).
//
// Problem ingress-controller: The ingress controller is not ready. Running Gateways keep working, but get no renewed certificate.
//
// Problem ingress-crds: The CRD of EdgePolicy or some of the Gateway API are missing, or are too old.
//
// Problem gateway-not-programmed: A Gateway or one of its listeners [does not work](ingress.md#when-a-gateway-is-not-programmed). The
// first 20 are listed.
//
// Problem ingress-in-use: Gateways remain, and `uninstall`, `unlink` or `install --ingress=false` is about to stop serving them.

// ingressFacts describe the ingress controller and the cluster's Gateways.
type ingressFacts struct {
	enabled bool
	// controllerLacks says why the controller is not ready, or is "".
	controllerLacks string
	// missingKinds are the resources for ingress that the API server does not serve.
	missingKinds []string
	// gateways are those of federator's classes.
	gateways []gateway.Gateway
}

// lookAtController finds out why the ingress controller is not ready. What the user may not read counts as in order.
func (i *ingressFacts) lookAtController(ctx context.Context, c *laptop.Cluster) {
	if !i.enabled {
		return
	}
	d, err := c.Core.AppsV1().Deployments(c.Namespace).Get(ctx, ingress.ComponentName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		i.controllerLacks = "its Deployment does not exist"
	}
	if err != nil {
		return
	}
	var rollout gatewayFacts
	rollout.readDeployment(d)
	if rollout.available > 0 && rollout.rolledOut {
		return
	}
	i.controllerLacks = cmp.Or(rollout.refusal, "it has no ready pod")
	pods, err := c.Core.CoreV1().Pods(c.Namespace).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/name=" + ingress.ComponentName})
	if err != nil {
		return
	}
	for _, p := range pods.Items {
		if trouble := podTrouble(commandTargetOf(c), &p); trouble != "" && isActive(&p) {
			i.controllerLacks = "pod " + p.Name + ": " + trouble
		}
	}
}

// awaited returns what an installation is waiting for, or "".
func (i *ingressFacts) awaited() string {
	if i.controllerLacks == "" {
		return ""
	}
	return "the ingress controller to be ready (" + i.controllerLacks + ")"
}

func (i *ingressFacts) lookAtKinds(ctx context.Context, c *laptop.Cluster) {
	if !i.enabled {
		return
	}
	for _, k := range kubefeed.AllKinds() {
		r := k.Resource
		if !slices.Contains(served(ctx, c, r.Group, r.Version, r.Resource)[r.Resource], r.Version) {
			i.missingKinds = append(i.missingKinds, r.Resource)
		}
	}
}

// listGatewayAPI returns the objects of a kind. It returns none if the kind is not installed, or the user may not list it.
func listGatewayAPI[T any](ctx context.Context, c *laptop.Cluster, resource string) (objects []T) {
	list, err := c.Dynamic.Resource(gatewayResource(resource)).List(ctx, metav1.ListOptions{})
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

// lookAtGateways finds the Gateways of federator's classes, and those that name its default class in vain.
func (i *ingressFacts) lookAtGateways(ctx context.Context, c *laptop.Cluster) {
	ours := map[string]bool{ingress.ClassName: true}
	for _, class := range listGatewayAPI[gateway.GatewayClass](ctx, c, "gatewayclasses") {
		ours[class.Name] = class.Spec.ControllerName == ingress.ControllerName
	}
	i.gateways = slices.DeleteFunc(listGatewayAPI[gateway.Gateway](ctx, c, "gateways"), func(g gateway.Gateway) bool {
		return !ours[string(g.Spec.GatewayClassName)]
	})
}

func (i *ingressFacts) gatewayNames() string {
	var names []string
	for _, g := range i.gateways {
		names = append(names, g.Namespace+"/"+g.Name)
	}
	return brief.List(names, maxNamed)
}

// examineIngress reports what keeps Gateways from running.
func (f *Facts) examineIngress(l *problemList) {
	in := &f.ingress
	if !in.enabled {
		if len(in.gateways) > 0 {
			l.note(warning, "ingress-disabled", "a controller for the Gateways "+in.gatewayNames(), "this installation has no ingress",
				f.viaChart("ingress.enabled=true", "run "+f.federator("install", "--ingress")))
		}
		return
	}
	f.examineIngressKinds(l)
	if in.controllerLacks != "" {
		l.note(severe, "ingress-controller", "a ready ingress controller",
			in.controllerLacks+"; running Gateways keep working, but no certificate is renewed, and a replica that restarts serves no Gateway",
			"see "+f.kubectlInNamespace("logs deployment/"+ingress.ComponentName))
	}
	listed := 0
	for _, g := range in.gateways {
		trouble := whyNotProgrammed(&g)
		if trouble == "" || listed == maxSidecarProblems {
			continue
		}
		listed++
		l.note(warning, "gateway-not-programmed", "Gateway "+g.Namespace+"/"+g.Name+" to be programmed", trouble,
			"see "+f.kubectl("-n "+g.Namespace+" describe gateways."+gateway.GroupName+" "+g.Name))
	}
}

func (f *Facts) examineIngressKinds(l *problemList) {
	missing := slices.DeleteFunc(slices.Clone(f.ingress.missingKinds), func(resource string) bool { return resource == edgepolicy.Plural })
	if len(missing) < len(f.ingress.missingKinds) {
		l.note(severe, "ingress-crds", "the CustomResourceDefinition of EdgePolicy", "none, so a replica that starts serves no Gateway",
			f.viaChart("crds.federator=true", "run "+f.federator("install", "")))
	}
	severity := info
	if slices.Contains(missing, "gateways") || slices.Contains(missing, "httproutes") {
		severity = warning
	}
	if len(missing) > 0 {
		l.note(severity, "ingress-crds", "the CustomResourceDefinitions of the Gateway API 1.6", "no current version of "+strings.Join(missing, ", "),
			"to use these kinds, install the Gateway API's standard channel (docs/ingress.md); no restart is needed")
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
		if trouble := firstFalse(listener.Conditions, "Accepted", "ResolvedRefs"); trouble != "" {
			return "listener " + string(listener.Name) + ": " + trouble
		}
	}
	return firstFalse(g.Status.Conditions, "Accepted", "Programmed")
}

// warnOfGateways names the Gateways that lose their controller.
func (f *Facts) warnOfGateways(l *problemList) {
	if f.ingress.enabled && len(f.ingress.gateways) > 0 {
		l.note(warning, "ingress-in-use", "no Gateways of federator",
			f.ingress.gatewayNames()+"; their pods and load balancers remain, but follow no change, and a pod that restarts serves nothing",
			"move their traffic, and then delete the Gateways, which deletes their Deployments and Services")
	}
}
