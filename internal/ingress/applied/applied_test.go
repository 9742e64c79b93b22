package applied

import (
	"fmt"
	"testing"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/edgepolicy"
)

func object(kind catalog.ObjectKind, name, spec string) *catalog.Object {
	return &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte(spec)}
}

func TestOnlyTheDifferencesOfTwoListsAreRead(t *testing.T) {
	a, b, c, d, e := object("a", "1", ""), object("a", "2", ""), object("b", "1", ""), object("b", "2", ""), object("c", "1", "")
	var found []string
	differences([]*catalog.Object{a, b, c, e}, []*catalog.Object{b, object("b", "1", "new"), d}, func(key catalog.ObjectKey, o *catalog.Object) {
		found = append(found, fmt.Sprint(key, " ", o != nil))
	})
	if want := "[a/1 false b/1 true b/2 true c/1 false]"; fmt.Sprint(found) != want {
		t.Errorf("expected %s, found %v", want, found)
	}
}

func TestAnEdgePolicyOfALaterReleaseIsInvalidAndKeepsItsTargets(t *testing.T) {
	var batch compile.Batch
	o := object("edgepolicy", "shop/a", `{"later":{},"targetRefs":[{"kind":"Gateway","name":"public"}]}`)
	add(&batch, o.ObjectKey, o)
	if p := batch.Policies[0]; p.Invalid == "" || len(p.Spec.(*edgepolicy.Policy).TargetRefs) != 1 {
		t.Errorf("found %+v", p)
	}
}

func TestAGatewayBetweenNetworksIsNotAnIngressGateway(t *testing.T) {
	var batch compile.Batch
	o := object(catalog.KindGateway, "shop/public", `{}`)
	add(&batch, o.ObjectKey, o)
	if len(batch.Objects)+len(batch.Delete) > 0 {
		t.Errorf("found %+v", batch)
	}
}
