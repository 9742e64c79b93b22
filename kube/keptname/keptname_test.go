package keptname

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

func TestDecide(t *testing.T) {
	const (
		selecting = "spec: {selector: {app: web}}"
		marked    = "spec: {selector: {app: web, federator.dev/endpoints: managed}}"
		borrowing = "metadata: {name: web, annotations: {federator.dev/endpoints-from: web-pods}}\n"
	)
	for name, c := range map[string]struct {
		value, service, slice string
		want                  Decision // its message is a part of the expected one
	}{
		"overflow":                               {value: "overflow", service: selecting, want: Decision{catalog.KeptOverflow, false, ReasonOverflow, "do not move"}},
		"full":                                   {value: "full", service: borrowing + marked, want: Decision{catalog.KeptFull, true, ReasonFull, "all endpoints"}},
		"full, after the service has moved away": {value: "full", service: "spec: {}", want: Decision{catalog.KeptFull, true, ReasonFull, ""}},
		"a Service that borrows its pods cannot be left without them": {
			value: "overflow", service: borrowing + marked, want: Decision{catalog.KeptFull, true, ReasonFull, ""},
		},
		"full, before the selector changes": {
			value: "full", service: borrowing + selecting, want: Decision{catalog.KeptOverflow, true, ReasonOverflow, "replace the Service's selector"},
		},
		"full, with the slices of a removed selector": {
			value: "full", service: "spec: {}", slice: "endpoints: [{addresses: [10.0.0.1]}]",
			want: Decision{catalog.KeptOverflow, false, ReasonOverflow, "other EndpointSlices"},
		},
		"full, with federator's own slices": {
			value: "full", service: marked, slice: "metadata: {labels: {federator.dev/kept-name: 'true'}}\nendpoints: [{addresses: [10.0.0.1]}]",
			want: Decision{catalog.KeptFull, true, ReasonFull, ""},
		},
		"a misspelled form": {value: "true", service: borrowing + marked, want: Decision{"", true, ReasonInvalid, "overflow or full"}},
		"the pods of another namespace": {
			value: "full", service: "metadata: {annotations: {federator.dev/endpoints-from: bank/vault}}",
			want: Decision{"", false, ReasonInvalid, "in this namespace"},
		},
		"the API server": {
			value: "overflow", service: "metadata: {namespace: default, name: kubernetes}", want: Decision{"", false, ReasonUnsupported, "API server"},
		},
		"headless": {value: "overflow", service: "spec: {clusterIP: None}", want: Decision{"", false, ReasonUnsupported, "headless"}},
		"unready pods are published": {
			value: "overflow", service: "spec: {publishNotReadyAddresses: true}", want: Decision{"", false, ReasonUnsupported, "publishNotReady"},
		},
		"internal traffic stays on the node": {
			value: "overflow", service: "spec: {internalTrafficPolicy: Local}", want: Decision{"", false, ReasonUnsupported, "internalTrafficPolicy"},
		},
		"outside traffic stays on the node": {
			value: "overflow", service: "spec: {type: LoadBalancer, externalTrafficPolicy: Local}",
			want: Decision{catalog.KeptOverflow, false, ReasonOverflow, "outside traffic does not fail over"},
		},
		"full, and outside traffic stays on the node": {
			value: "full", service: borrowing + "spec: {type: LoadBalancer, externalTrafficPolicy: Local}",
			want: Decision{"", true, ReasonUnsupported, "externalTrafficPolicy"},
		},
		"a node port": {
			value: "overflow", service: "spec: {type: NodePort}", want: Decision{catalog.KeptOverflow, false, ReasonOverflow, "goes to other clusters too"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var service corev1.Service
			var slice discoveryv1.EndpointSlice
			must.OK(t, yaml.UnmarshalStrict([]byte(c.service), &service))
			must.OK(t, yaml.UnmarshalStrict([]byte(c.slice), &slice))
			got := Decide(map[string]string{Annotation: c.value}, &service, []*discoveryv1.EndpointSlice{&slice})
			if strings.Contains(got.Message, c.want.Message) {
				got.Message = c.want.Message
			}
			if got != c.want {
				t.Errorf("got  %+v\nwant %+v", got, c.want)
			}
			if d := Decide(nil, &service, nil); d != (Decision{}) {
				t.Errorf("without the annotation: got %+v", d)
			}
		})
	}
}
