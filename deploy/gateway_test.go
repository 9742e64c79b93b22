package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/tunnel"
	"github.com/federator/federator/kube/podtoken"
)

// withNetwork renders the values for a cluster in a network, and returns the objects and the gateways' Deployment.
func withNetwork(t *testing.T, v Values) (all map[string]object, d appsv1.Deployment) {
	t.Helper()
	v.Region, v.Cluster, v.Network = "us-west", "west-1", "aws-east"
	all = rendered(t, v)
	if !v.NoGateway {
		strictly(t, all["Deployment/"+gatewayName], &d)
	}
	return all, d
}

func TestANetworkNeedsTwoLoadBalancers(t *testing.T) {
	for name, test := range map[string]struct {
		values Values
		want   []string
	}{
		"by default":       {Values{}, []string{"federator-gateway", "federator-replicas"}},
		"without gateways": {Values{NoGateway: true}, []string{"federator-replicas"}},
		"with host ports":  {Values{Expose: "hostport"}, nil},
	} {
		all, _ := withNetwork(t, test.values)
		var got []string
		for _, o := range all {
			if kindOf(o) == "Service" && at(o, "spec")["type"] == "LoadBalancer" {
				got = append(got, nameOf(o))
			}
		}
		if slices.Sort(got); !slices.Equal(got, test.want) {
			t.Errorf("%s: got the load balancers %v, want %v", name, got, test.want)
		}
		if network := at(all["ConfigMap/federator"], "data")["network"]; network != "aws-east" {
			t.Errorf("%s: the ConfigMap has the network %v", name, network)
		}
	}
}

func TestGatewayManifestsAgreeWithTheProgram(t *testing.T) {
	all, d := withNetwork(t, Values{Image: "example/federator:1", GatewayImage: "example/envoy:1", GatewayReplicas: 3})
	pod := d.Spec.Template.Spec
	envoy := pod.Containers[0]
	sleep := time.Duration(envoy.Lifecycle.PreStop.Sleep.Seconds) * time.Second
	for what, pair := range map[string][2]any{
		"the images":          {[]string{pod.InitContainers[0].Image, envoy.Image, pod.Containers[1].Image}, "[example/federator:1 example/envoy:1 example/federator:1]"},
		"the replicas":        {*d.Spec.Replicas, 3},
		"Envoy's flags":       {envoy.Args[2:], envoyprocess.GatewayFlags()},
		"the service account": {pod.ServiceAccountName, catalog.GatewayAccount},
		"the audience":        {pod.Volumes[1].Projected.Sources[0].ServiceAccountToken.Audience, podtoken.GatewayAudience},
		"the ports":           {[]int32{envoy.Ports[0].ContainerPort, envoy.Ports[1].ContainerPort, envoy.Ports[2].ContainerPort}, []int{catalog.GatewayTunnelPort, catalog.GatewayProbePort, catalog.GatewayStatusPort}},
		"the readiness probe": {envoy.ReadinessProbe.HTTPGet.Path, tunnel.ReadyPath},
		"the time to drain":   {sleep, tunnel.DrainTime},
		"time to stop":        {time.Duration(*pod.TerminationGracePeriodSeconds)*time.Second > sleep, true},
	} {
		if got, want := fmt.Sprint(pair[0]), fmt.Sprint(pair[1]); got != want {
			t.Errorf("%s: got %s, want %s", what, got, want)
		}
	}
	var policy networkingv1.NetworkPolicy
	strictly(t, all["NetworkPolicy/"+gatewayName], &policy)
	for _, port := range []int32{catalog.GatewayTunnelPort, catalog.GatewayProbePort, catalog.FirstLanePort, catalog.LastLanePort} {
		open := slices.ContainsFunc(policy.Spec.Ingress, func(r networkingv1.NetworkPolicyIngressRule) bool {
			return len(r.From) == 0 && admits(r.Ports, corev1.ProtocolTCP, port)
		})
		if !open {
			t.Errorf("port %d is not open to every client", port)
		}
	}
}

func TestSelectorsKeepGatewaysAndReplicasApart(t *testing.T) {
	all, d := withNetwork(t, Values{})
	for key, o := range all {
		var selector map[string]string
		switch kindOf(o) {
		case "Service":
			var s corev1.Service
			strictly(t, o, &s)
			selector = s.Spec.Selector
		case "NetworkPolicy":
			var p networkingv1.NetworkPolicy
			strictly(t, o, &p)
			selector = p.Spec.PodSelector.MatchLabels
		case "PodDisruptionBudget":
			var b policyv1.PodDisruptionBudget
			strictly(t, o, &b)
			selector = b.Spec.Selector.MatchLabels
		case "RoleBinding", "ClusterRoleBinding":
			if strings.Contains(fmt.Sprint(o["subjects"]), gatewayName) {
				t.Errorf("%s gives the gateways permissions", key)
			}
		}
		if got := labels.SelectorFromSet(selector).Matches(labels.Set(d.Spec.Template.Labels)); selector != nil && got != (nameOf(o) == gatewayName) {
			t.Errorf("%s selects the gateways: got %t", key, got)
		}
	}
}

func TestGatewaysWithHostPortsAreReplacedWithoutASpareNode(t *testing.T) {
	_, d := withNetwork(t, Values{Expose: "hostport"})
	pod, update := d.Spec.Template.Spec, d.Spec.Strategy.RollingUpdate
	advertises := slices.ContainsFunc(pod.InitContainers[0].Env, func(e corev1.EnvVar) bool { return e.Name == "HOST_IP" })
	if got := fmt.Sprint(pod.Containers[0].Ports[0].HostPort, advertises, update.MaxSurge, update.MaxUnavailable); got != "7445 true 0 1" {
		t.Errorf("got the host port, HOST_IP, maxSurge and maxUnavailable %s", got)
	}
}

func TestInvalidNetworkValuesAreRefused(t *testing.T) {
	for want, v := range map[string]Values{
		"network":            {Network: "AWS East"},
		"require --network":  {GatewayReplicas: 3},
		"expected 0 to 32":   {Network: "a", GatewayReplicas: 33},
		"gateway image":      {Network: "a", GatewayImage: "a b"},
		"cannot be combined": {Network: "a", NoGateway: true, GatewayImage: "envoy:1"},
	} {
		v.Region, v.Cluster = "a", "a"
		if _, err := Render(v); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want an error with %q", v, err, want)
		}
	}
}
