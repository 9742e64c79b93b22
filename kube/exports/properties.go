package exports

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

const maxListedKeys = 5 // how many omitted keys the export's status message names

// propertiesOf returns the properties of an export and its Service, or nil if there are none.
// Keys that other clusters would reject are omitted, and the export stays valid. The objects'
// own labels and annotations are never exported (KEP-1645).
func propertiesOf(export *mcs.ServiceExport, service *corev1.Service, omitted *omissions) *catalog.Properties {
	p := &catalog.Properties{NodeLocal: nodeLocal(service)}
	// A headless Service without a selector defaults to all IP families, whatever its endpoints are, so ignore those.
	if service.Spec.ClusterIP != corev1.ClusterIPNone || len(service.Spec.Selector) > 0 {
		p.IPv4 = slices.Contains(service.Spec.IPFamilies, corev1.IPv4Protocol)
		p.IPv6 = slices.Contains(service.Spec.IPFamilies, corev1.IPv6Protocol)
	}
	if d := service.Spec.TrafficDistribution; d != nil && (&catalog.Properties{TrafficDistribution: *d}).Validate() == nil {
		p.TrafficDistribution = *d
	}
	c := metadataFilter{bytesLeft: catalog.MaxPropertyBytes - p.Bytes()}
	p.Labels = c.filter("label", export.Spec.ExportedLabels, catalog.ValidateExportedLabel)
	p.Annotations = c.filter("annotation", export.Spec.ExportedAnnotations, catalog.ValidateExportedAnnotation)
	omitted.keys = c.omitted
	omitted.local = p.NodeLocal && service.Spec.ClusterIP != corev1.ClusterIPNone // the export's status then has a note on this policy
	if p.Empty() {
		return nil
	}
	return p
}

func nodeLocal(service *corev1.Service) bool {
	policy := service.Spec.InternalTrafficPolicy
	return policy != nil && *policy == corev1.ServiceInternalTrafficPolicyLocal
}

// metadataFilter selects the valid labels and annotations that fit into the size limit.
type metadataFilter struct {
	bytesLeft int
	omitted   []string // the omitted keys, each with the reason
}

// Reasons to omit a key, in addition to those that the catalog defines.
var (
	errReserved = errors.New("its domain is reserved")
	errMany     = fmt.Errorf("there are more than %d", catalog.MaxExportedPairs)
	errLarge    = fmt.Errorf("the total size exceeds %d bytes", catalog.MaxPropertyBytes)
)

// filter returns the accepted pairs. It visits the keys in sorted order.
func (c *metadataFilter) filter(kind string, pairs map[string]string, validate func(key, value string) error) map[string]string {
	var out map[string]string
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		value := pairs[key]
		err := validate(key, value)
		switch {
		case err != nil:
		case catalog.ReservedKey(key):
			err = errReserved
		case len(out) == catalog.MaxExportedPairs:
			err = errMany
		case len(key)+len(value) > c.bytesLeft:
			err = errLarge
		}
		if err != nil {
			c.omitted = append(c.omitted, fmt.Sprintf("%s %.80q (%v)", kind, key, err))
			continue
		}
		if out == nil {
			out = map[string]string{}
		}
		out[key] = value
		c.bytesLeft -= len(key) + len(value)
	}
	return out
}
