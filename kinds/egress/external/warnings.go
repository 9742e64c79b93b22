package external

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Preview returns the warnings for writing these specs, by NAMESPACE/NAME. They say which of the new objects are rejected,
// and which stored ones they displace. The objects of Kubernetes clusters are not considered.
func Preview(stored []*catalog.Object, written map[string][]byte, zone string) map[string][]string {
	specs := map[string][]byte{}
	for _, o := range stored {
		if o.Kind == catalog.ObjectKind(Kind.StoredAs()) && !o.Deleted {
			specs[o.Name] = o.Spec
		}
	}
	before := rejections(specs, zone)
	maps.Copy(specs, written)
	after := rejections(specs, zone)
	warnings := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if written[name] != nil {
			warnings[name] = append(warnings[name], "it is rejected: "+after[name])
			continue
		}
		for cause := range written {
			if before[name] == "" && strings.HasPrefix(after[name], originOf(cause).String()+" ") {
				warnings[cause] = append(warnings[cause], fmt.Sprintf("it displaces %s: %s", originOf(name), after[name]))
			}
		}
	}
	return warnings
}

// rejections returns why objects are not accepted, by their names.
func rejections(specs map[string][]byte, zone string) map[string]string {
	byNamespace := map[string][]*Object{}
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		o := decode(originOf(name), specs[name])
		byNamespace[o.Namespace] = append(byNamespace[o.Namespace], o)
	}
	reasons := map[string]string{}
	for _, objects := range byNamespace {
		_, statuses := Combine(objects, strings.TrimSuffix(zone, "."))
		for _, s := range statuses {
			if s.Acceptance.Reason != traffic.Accepted {
				reasons[s.Origin.Namespace+"/"+s.Origin.Name] = s.Acceptance.Message
			}
		}
	}
	return reasons
}

// originOf returns that of the applied object NAMESPACE/NAME.
func originOf(name string) traffic.Origin {
	origin := traffic.Origin{Kind: Kind}
	origin.Namespace, origin.Name, _ = strings.Cut(name, "/")
	return origin
}
