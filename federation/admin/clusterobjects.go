package admin

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

// heldOnlyBy names the objects from a Kubernetes cluster of which no other cluster has an equal copy. kinds has the user's name of
// each kind of such copies, whose own names are CLUSTER/NAMESPACE/NAME or CLUSTER/NAME.
func heldOnlyBy(cluster string, objects []*catalog.Object, kinds map[catalog.ObjectKind]string) (lost []string) {
	type content struct{ title, spec string }
	var own []content
	elsewhere := map[content]bool{}
	for _, o := range objects {
		kind, isCopy := kinds[o.Kind]
		if !isCopy || o.Deleted {
			continue
		}
		holder, name, _ := strings.Cut(o.Name, "/")
		c := content{kind + " " + name, withoutCreationTime(o.Spec)}
		if holder == cluster {
			own = append(own, c)
		} else {
			elsewhere[c] = true
		}
	}
	for _, c := range own {
		if !elsewhere[c] {
			lost = append(lost, c.title)
		}
	}
	slices.Sort(lost)
	return lost
}

// withoutCreationTime removes the field in which the copies of one manifest differ.
func withoutCreationTime(spec []byte) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(spec, &fields) != nil {
		return string(spec)
	}
	delete(fields, "createdAt")
	text, _ := json.Marshal(fields) // it has just been decoded
	return string(text)
}
