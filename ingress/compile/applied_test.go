package compile

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/ingress/edgepolicy"
)

func appliedObject(kind catalog.ObjectKind, name, spec string) *catalog.Object {
	return &catalog.Object{ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: []byte(spec)}
}

func TestFollowerReadsOnlyTheObjectsThatDiffer(t *testing.T) {
	policy := func(name string) *catalog.Object { return appliedObject("edgepolicy", "shop/"+name, "{}") }
	kept, edited, gone := policy("kept"), policy("edited"), policy("gone")
	for _, all := range []bool{false, true} {
		f := NewFollower(catalog.New("west", "west"), "")
		f.batchOf(catalog.ObjectChanges{All: true, Winners: []*catalog.Object{edited, gone, kept}})
		changes := catalog.ObjectChanges{All: all, Winners: []*catalog.Object{policy("edited"), kept}}
		if !all {
			changes.Keys = []catalog.ObjectKey{edited.ObjectKey, gone.ObjectKey, kept.ObjectKey}
		}
		batch := f.batchOf(changes)
		if len(batch.Policies) != 1 || batch.Policies[0].Name != "edited" || len(batch.Delete) != 1 || batch.Delete[0].Name.Name != "gone" {
			t.Errorf("all is %t: expected the edit of one policy and the deletion of another, found %+v", all, batch)
		}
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
