package imports

import (
	"encoding/json"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// appliedProperties records which exported properties were last written to a ServiceImport. It identifies
// the keys to remove later. It also records the values that were sent, because an older CRD
// silently drops unknown fields, and the object alone would then always look out of date.
type appliedProperties struct {
	// Labels and Annotations hold only the keys, sorted.
	Labels      []string `json:"labels,omitempty"`
	Annotations []string `json:"annotations,omitempty"`
	// These are fields of the spec. They are empty if they are unset or have their default values.
	InternalTrafficPolicy string `json:"internalTrafficPolicy,omitempty"`
	TrafficDistribution   string `json:"trafficDistribution,omitempty"`
}

// appliedPropertiesOf parses [AnnotationCarried]. A malformed value counts as empty.
func appliedPropertiesOf(annotations map[string]string) (c appliedProperties) {
	if json.Unmarshal([]byte(annotations[AnnotationCarried]), &c) != nil {
		return appliedProperties{}
	}
	return c
}

// setProperties copies the service's properties to its ServiceImport only. Controllers act on the
// labels and annotations of Services, and another cluster must not be able to trigger that. The
// derived Service also gets no traffic policies: Local would drop all traffic to other nodes,
// and the resolution already chooses the zones.
func (in *Input) setProperties(i *mcsv1beta1.ServiceImport) {
	var p catalog.Properties
	if in.Service.Properties != nil {
		p = *in.Service.Properties
	}
	was, next := appliedPropertiesOf(i.Annotations), appliedProperties{}
	i.Labels, next.Labels = replaceKeys(i.Labels, was.Labels, p.Labels)
	i.Annotations, next.Annotations = replaceKeys(i.Annotations, was.Annotations, p.Annotations)
	i.Spec.InternalTrafficPolicy, i.Spec.TrafficDistribution = nil, nil
	if !in.Service.Headless {
		i.Spec.InternalTrafficPolicy = new(internalTraffic(&p))
		if p.NodeLocal {
			next.InternalTrafficPolicy = string(*i.Spec.InternalTrafficPolicy)
		}
		next.TrafficDistribution = p.TrafficDistribution
		if p.TrafficDistribution != "" {
			i.Spec.TrafficDistribution = new(p.TrafficDistribution)
		}
	}
	text, err := json.Marshal(next)
	if err != nil || string(text) == "{}" { // encoding strings cannot fail
		delete(i.Annotations, AnnotationCarried)
		return
	}
	i.Annotations[AnnotationCarried] = string(text)
}

func internalTraffic(p *catalog.Properties) corev1.ServiceInternalTrafficPolicy {
	if p.NodeLocal {
		return corev1.ServiceInternalTrafficPolicyLocal
	}
	return corev1.ServiceInternalTrafficPolicyCluster
}

// replaceKeys removes the former keys and adds the pairs, keeping all other keys. It returns the
// new map and the keys of the pairs.
func replaceKeys(have map[string]string, former []string, pairs map[string]string) (map[string]string, []string) {
	out := writableCopy(have)
	for _, key := range former {
		if !catalog.ReservedKey(key) { // never delete a reserved key: it cannot have come from an export
			delete(out, key)
		}
	}
	maps.Copy(out, pairs)
	return out, slices.Sorted(maps.Keys(pairs))
}

// sameSpec reports whether the specs are equal, ignoring fields that were sent but that an older CRD dropped.
func sameSpec(have, want *mcsv1beta1.ServiceImport) bool {
	spec := want.Spec
	alreadySent := have.Annotations[AnnotationCarried] == want.Annotations[AnnotationCarried]
	wantsDefault := value(spec.InternalTrafficPolicy) == corev1.ServiceInternalTrafficPolicyCluster
	if have.Spec.InternalTrafficPolicy == nil && (alreadySent || wantsDefault) {
		spec.InternalTrafficPolicy = nil
	}
	if alreadySent && have.Spec.TrafficDistribution == nil {
		spec.TrafficDistribution = nil
	}
	return equality.Semantic.DeepEqual(have.Spec, spec)
}
