package keptname

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

func TestDecide(t *testing.T) {
	const (
		selecting = "spec: {selector: {app: web}}"
		held      = "spec: {selector: {app: web, federator.dev/held: 'true'}}"
		listed    = "endpoints: [{addresses: [10.0.0.1]}]\n"
	)
	annotated := func(annotation string) string {
		return "spec: {selector: {app: web}, type: LoadBalancer}\nmetadata: {annotations: {" + annotation + "}}"
	}
	targeted := Decision{catalog.KeptOverflow, ReasonOverflow, "load balancer would lose"}
	for name, c := range map[string]struct {
		value, service, slice string
		wasHeld               bool
		want                  Decision // its message is a part of the expected one
	}{
		"overflow": {value: "overflow", service: selecting, want: Decision{catalog.KeptOverflow, ReasonOverflow, "do not move"}},
		"full": {
			value: "full", service: selecting, slice: listed + "metadata: {labels: {endpointslice.kubernetes.io/managed-by: " + sliceController + "}}",
			want: Decision{catalog.KeptFull, ReasonFull, Key},
		},
		"full, while it is held":   {value: "full", service: held, wasHeld: true, want: Decision{catalog.KeptFull, ReasonFull, ""}},
		"the key was removed":      {value: "full", service: selecting, wasHeld: true, want: Decision{catalog.KeptYielded, ReasonKeyRemoved, "deployment tool"}},
		"full, without a selector": {value: "full", service: "spec: {}", want: Decision{catalog.KeptFull, ReasonFull, "all endpoints"}},
		"full, with a slice that the key would not empty": {
			value: "full", service: selecting, slice: listed, want: Decision{catalog.KeptOverflow, ReasonOverflow, "no selector manages"},
		},
		"full, with federator's own slices": {
			value: "full", service: "spec: {}", slice: listed + "metadata: {labels: {federator.dev/kept-name: 'true'}}",
			want: Decision{catalog.KeptFull, ReasonFull, ""},
		},
		"a misspelled form": {value: "true", service: selecting, want: Decision{"", ReasonInvalid, "overflow or full"}},
		"the API server": {
			value: "overflow", service: "metadata: {namespace: default, name: kubernetes}", want: Decision{"", ReasonUnsupported, "API server"},
		},
		"headless": {value: "overflow", service: "spec: {clusterIP: None}", want: Decision{"", ReasonUnsupported, "headless"}},
		"unready pods are published": {
			value: "overflow", service: "spec: {publishNotReadyAddresses: true}", want: Decision{"", ReasonUnsupported, "publishNotReady"},
		},
		"internal traffic stays on the node": {
			value: "overflow", service: "spec: {internalTrafficPolicy: Local}", want: Decision{"", ReasonUnsupported, "internalTrafficPolicy"},
		},
		"outside traffic stays on the node": {
			value: "overflow", service: "spec: {type: LoadBalancer, externalTrafficPolicy: Local}",
			want: Decision{catalog.KeptOverflow, ReasonOverflow, "outside traffic does not fail over"},
		},
		"full, and outside traffic stays on the node": {
			value: "full", service: "spec: {type: LoadBalancer, externalTrafficPolicy: Local}",
			want: Decision{"", ReasonUnsupported, "externalTrafficPolicy"},
		},
		"an AWS load balancer targets the pods": {
			value: "full", service: annotated("service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: ip"), want: targeted,
		},
		"its older annotation": {value: "full", service: annotated("service.beta.kubernetes.io/aws-load-balancer-type: nlb-ip"), want: targeted},
		"that of an Ingress":   {value: "full", service: annotated("alb.ingress.kubernetes.io/target-type: ip"), want: targeted},
		"it targets the nodes": {
			value: "full", service: annotated("service.beta.kubernetes.io/aws-load-balancer-nlb-target-type: instance"),
			want: Decision{catalog.KeptFull, ReasonFull, "goes to other clusters too"},
		},
		"it targets the pods of a name that overflows": {
			value: "overflow", service: annotated("alb.ingress.kubernetes.io/target-type: ip"),
			want: Decision{catalog.KeptOverflow, ReasonOverflow, "outside traffic does not fail over"},
		},
		"GKE has made a NEG": {value: "full", service: annotated("cloud.google.com/neg-status: '{}'"), want: targeted},
		"GKE's default annotation, without a NEG": {
			value: "full", service: annotated(`cloud.google.com/neg: '{"ingress":true}'`), want: Decision{catalog.KeptFull, ReasonFull, ""},
		},
		"Argo Rollouts manages it": {
			value: "full", service: annotated("argo-rollouts.argoproj.io/managed-by-rollouts: web"),
			want: Decision{catalog.KeptOverflow, ReasonOverflow, "Argo Rollout"},
		},
		"Argo Rollouts has set its selector": {
			value: "full", service: "spec: {selector: {app: web, rollouts-pod-template-hash: abc}}",
			want: Decision{catalog.KeptOverflow, ReasonOverflow, "Argo Rollout"},
		},
		"Flagger owns it": {
			value: "full", service: selecting + "\nmetadata: {ownerReferences: [{apiVersion: flagger.app/v1beta1, kind: Canary}]}",
			want: Decision{catalog.KeptOverflow, ReasonOverflow, "Flagger"},
		},
		"Flux applies it": {
			value: "full", service: selecting + "\nmetadata: {labels: {kustomize.toolkit.fluxcd.io/name: shop}}",
			want: Decision{catalog.KeptFull, ReasonFull, "spec.ignore of Kustomization shop"},
		},
		"Flux releases it": {
			value: "full", service: selecting + "\nmetadata: {labels: {helm.toolkit.fluxcd.io/name: shop}}",
			want: Decision{catalog.KeptFull, ReasonFull, "spec.driftDetection.ignore of HelmRelease shop"},
		},
		"a node port": {
			value: "overflow", service: "spec: {type: NodePort}", want: Decision{catalog.KeptOverflow, ReasonOverflow, "goes to other clusters too"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var service corev1.Service
			var slice discoveryv1.EndpointSlice
			must.OK(t, yaml.UnmarshalStrict([]byte(c.service), &service))
			must.OK(t, yaml.UnmarshalStrict([]byte(c.slice), &slice))
			var pods corev1.Service
			if c.wasHeld {
				pods.Annotations = map[string]string{Key: "true"}
			}
			got := Decide(map[string]string{Annotation: c.value}, &service, &pods, []*discoveryv1.EndpointSlice{&slice})
			if strings.Contains(got.Message, c.want.Message) {
				got.Message = c.want.Message
			}
			if got != c.want {
				t.Errorf("got  %+v\nwant %+v", got, c.want)
			}
			if d := Decide(nil, &service, nil, nil); d != (Decision{}) {
				t.Errorf("without the annotation: got %+v", d)
			}
		})
	}
}

func TestPodsServiceHasAValidAndDistinctName(t *testing.T) {
	long := strings.Repeat("a", 62)
	if a, b := PodsService(long+"a"), PodsService(long+"b"); a == b || len(validation.IsDNS1035Label(a)) > 0 {
		t.Errorf("got %s and %s", a, b)
	}
}
