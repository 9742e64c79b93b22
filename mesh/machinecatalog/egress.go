package machinecatalog

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/kinds/egress"
)

// egressRules has the effect of the EgressPolicies that operators have applied.
type egressRules struct {
	objects     []*catalog.Object
	byNamespace map[string]sidecar.Egress
}

// read takes the stored policies, and returns the namespaces whose rules have changed.
func (x *egressRules) read(all []*catalog.Object) (changed []string) {
	objects := slices.DeleteFunc(all, func(o *catalog.Object) bool { return o.Deleted })
	if slices.Equal(objects, x.objects) {
		return nil
	}
	policies := map[string][]*egress.Object{}
	for _, o := range objects {
		namespace, name, _ := strings.Cut(o.Name, "/")
		policies[namespace] = append(policies[namespace], egress.Decode(name, o.Spec))
	}
	next := map[string]sidecar.Egress{}
	for namespace, own := range policies {
		next[namespace], _ = egress.Combine(own)
	}
	for _, namespace := range slices.AppendSeq(slices.Collect(maps.Keys(next)), maps.Keys(x.byNamespace)) {
		if !reflect.DeepEqual(next[namespace], x.byNamespace[namespace]) {
			changed = append(changed, namespace)
		}
	}
	x.objects = slices.Clone(objects)
	x.byNamespace = next
	return changed
}
