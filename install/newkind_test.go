package install

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/replica/v1alpha1"
	"github.com/federator/federator/test/support/kindtest"
)

// kindtest declares CachePolicy, a kind that this package never names. check must still report a rejected object and the missing CRD.
func TestCheckKnowsANewPolicyKind(t *testing.T) {
	kindtest.Declare(t, raftprotocol.Traffic)
	c, client := clusterWithRoutes(t)
	const rejected = `{apiVersion: federator.dev/v1alpha1, kind: CachePolicy, metadata: {namespace: shop, name: a},
  status: {conditions: [{type: Accepted, status: "False"}]}}`
	o := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(rejected), &o.Object); err != nil {
		t.Fatal(err)
	}
	if err := client.Tracker().Create(v1alpha1.GroupVersion().WithResource("cachepolicies"), o, "shop"); err != nil {
		t.Fatal(err)
	}
	var l problemList
	facts := &Facts{}
	l.examine(facts, lookAtRoutes(t.Context(), c))
	facts.examineOwnDefinitions(&l)
	var got string
	for _, p := range l.problems {
		got += p.GetExpected() + ": " + p.GetFound() + "\n"
	}
	for _, want := range []string{"cachepolicies/shop/a to be accepted", "no cachepolicies"} {
		if !strings.Contains(got, want) {
			t.Errorf("expected %q in:\n%s", want, got)
		}
	}
}
