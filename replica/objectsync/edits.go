package objectsync

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/replica/v1alpha1"
)

// Clusters that share a Git repository have copies of one object, and the oldest copy takes effect. In a disaster that may be the lost
// cluster's, while people can edit only the survivor's. So an edited copy is stored as a nanosecond older than all the others.
//
// The writer decides this, and not the readers. All replicas then agree, of whichever release they are and whichever regions they reach,
// and no policy lapses because its region is lost. A cluster that returns, or that joins with an outdated copy, has edited nothing.
// Kubernetes counts whole seconds, so a fraction of a second marks an age that an edit has given.

// competes reports whether an object holds for the whole federation, so that only one of its copies can take effect.
func (it *item) competes() bool {
	if it.decoded != nil && it.decoded.Route != nil {
		return slices.ContainsFunc(it.decoded.Route.Parents, func(p traffic.Parent) bool { return p.Import })
	}
	shared := []traffic.Kind{v1alpha1.KindResolutionPolicy, traffic.TrafficPolicy, traffic.TelemetryPolicy, gateway.Kind}
	return slices.Contains(shared, it.kind.name)
}

// withPrecedence returns d.want with the age under which it is stored. old is its previous version or tombstone, or nil.
func (in *input) withPrecedence(d decision, old *stored) []byte {
	if d.want == nil || old == nil || bytes.Equal(old.Spec, d.want) || !d.competes() {
		return d.want
	}
	age := d.created
	oldAge, oldContent := splitAge(old.Spec)
	if oldAge.Nanosecond() != 0 {
		age = oldAge
	}
	if _, content := splitAge(d.want); !bytes.Equal(content, oldContent) {
		for _, o := range in.objects {
			cluster, path, _ := strings.Cut(o.Name, "/")
			inNamespace := !d.kind.Namespaced || strings.HasPrefix(path, d.origin.Namespace+"/")
			if o.Kind != d.key.Kind || o.Deleted || cluster == in.cluster || !inNamespace {
				continue
			}
			otherAge, other := splitAge(o.Spec)
			isCopy := path == d.origin.Path() || bytes.Equal(other, oldContent)
			if isCopy && !otherAge.After(age) {
				age = otherAge.Add(-time.Nanosecond)
			}
		}
	}
	return bytes.Replace(d.want, encodeAge(d.created), encodeAge(age), 1)
}

// splitAge returns the age of a stored spec, and the rest of it.
func splitAge(spec []byte) (time.Time, []byte) {
	var stored traffic.FromCluster[json.RawMessage]
	_ = json.Unmarshal(spec, &stored) // a tombstone has no age
	return stored.CreatedAt, bytes.Replace(spec, encodeAge(stored.CreatedAt), nil, 1)
}

func encodeAge(age time.Time) []byte {
	return age.AppendFormat(nil, `"createdAt":"`+time.RFC3339Nano+`"`)
}
