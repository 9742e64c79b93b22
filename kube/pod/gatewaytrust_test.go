package pod

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/catalog/kubenames"
)

func TestGatewayTrustIsWrittenOnlyWhenItChanges(t *testing.T) {
	core := fake.NewClientset()
	p := &Pod{Core: core, Self: Self{Namespace: "fed"}}
	for _, test := range []struct{ pins, lastVerb string }{
		{pins: "a", lastVerb: "create"},
		{pins: "a", lastVerb: "get"}, // unchanged, so the ConfigMap is only read
		{pins: "a,b", lastVerb: "update"},
	} {
		if err := p.PublishGatewayTrust(t.Context(), map[string]string{"FEDERATOR_PINS": test.pins}); err != nil {
			t.Fatal(err)
		}
		if actions := core.Actions(); actions[len(actions)-1].GetVerb() != test.lastVerb {
			t.Errorf("pins %s: the last request was %v, want %s", test.pins, actions[len(actions)-1], test.lastVerb)
		}
		config, err := core.CoreV1().ConfigMaps("fed").Get(t.Context(), kubenames.TrustConfigMap, metav1.GetOptions{})
		if err != nil || config.Data["FEDERATOR_PINS"] != test.pins {
			t.Errorf("got %v, %v, want the pins %s", config, err, test.pins)
		}
	}
}
