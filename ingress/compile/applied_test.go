package compile

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/ingress/edgepolicy"
)

func appliedObject(kind catalog.ObjectKind, name, spec string) *catalog.Object {
	return &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte(spec)}
}

func TestOnlyTheDifferencesOfTwoListsAreRead(t *testing.T) {
	a, b, c, d, e := appliedObject("a", "1", ""), appliedObject("a", "2", ""), appliedObject("b", "1", ""), appliedObject("b", "2", ""), appliedObject("c", "1", "")
	var found []string
	differences([]*catalog.Object{a, b, c, e}, []*catalog.Object{b, appliedObject("b", "1", "new"), d}, func(key catalog.ObjectKey, o *catalog.Object) {
		found = append(found, fmt.Sprint(key, " ", o != nil))
	})
	if want := "[a/1 false b/1 true b/2 true c/1 false]"; fmt.Sprint(found) != want {
		t.Errorf("expected %s, found %v", want, found)
	}
}

func TestAnEdgePolicyOfALaterReleaseIsInvalidAndKeepsItsTargets(t *testing.T) {
	var batch Batch
	o := appliedObject("edgepolicy", "shop/a", `{"later":{},"apiKeys":{"sources":[{"secret":"a"}]},"targetRefs":[{"kind":"Gateway","name":"public"}]}`)
	add(&batch, o.ObjectKey, o)
	if p := batch.Policies[0]; p.Invalid == "" || len(p.Spec.(*edgepolicy.Policy).TargetRefs) != 1 {
		t.Errorf("found %+v", p)
	}
	if secrets := batch.Policies[0].Spec.(*edgepolicy.Policy).Secrets(); len(secrets) > 0 {
		t.Errorf("expected nothing but the targets, found the Secrets %q", secrets)
	}
}

func TestAStoredGatewayWithAnUnimplementedFieldIsRefused(t *testing.T) {
	const listener = `"name":"a","port":80,"protocol":"HTTP"`
	for field, spec := range map[string]string{
		"listeners[0].filters":     `"listeners":[{` + listener + `,"filters":{"requests":[{"type":"ExternalAuth"}]}}]`,
		"addresses[0].routability": `"listeners":[{` + listener + `}],"addresses":[{"routability":"Cluster"}]`,
	} {
		var batch Batch
		o := appliedObject(StoredGateway, "shop/public", `{"gatewayClassName":"federator",`+spec+`}`)
		add(&batch, o.ObjectKey, o)
		source := New(Config{}).Operator()
		source.Apply(batch)
		source.SetReady()
		status, _ := json.Marshal(source.Status(keyOf(Gateway, "shop", "public")))
		if !strings.Contains(string(status), "does not support the field "+field) {
			t.Errorf("%s is not refused: %s", field, status)
		}
	}
}

func TestAGatewayBetweenNetworksIsNotAnIngressGateway(t *testing.T) {
	var batch Batch
	o := appliedObject(catalog.KindGateway, "shop/public", `{}`)
	add(&batch, o.ObjectKey, o)
	if len(batch.Objects)+len(batch.Delete) > 0 {
		t.Errorf("found %+v", batch)
	}
}
