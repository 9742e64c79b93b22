package imports

import (
	"encoding/json"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// isManaged reports whether federator created an object to import the service, which its label shows.
func isManaged(object metav1.Object, service string) bool {
	return object != nil && object.GetLabels()[LabelImport] == service
}

func writableCopy(m map[string]string) map[string]string {
	out := make(map[string]string, len(m))
	maps.Copy(out, m)
	return out
}

func withOrigin(annotations map[string]string, o Origin) map[string]string {
	out := writableCopy(annotations)
	out[AnnotationOrigin] = o.String()
	return out
}

// owner returns an owner reference to the ServiceImport, for garbage collection.
func owner(i *mcsv1beta1.ServiceImport) metav1.OwnerReference {
	return metav1.OwnerReference{
		APIVersion: mcsv1beta1.GroupVersion.String(), Kind: mcsv1beta1.ServiceImportKindName, Name: i.Name, UID: i.UID,
	}
}

func owned(object metav1.Object, i *mcsv1beta1.ServiceImport) bool {
	return slices.ContainsFunc(object.GetOwnerReferences(), func(r metav1.OwnerReference) bool { return r.UID == i.UID })
}

// importFromService reconstructs an unreadable ServiceImport's UID, origin and IPs from its derived
// Service. It returns nil if there is no such Service.
func importFromService(name catalog.ServiceName, s *corev1.Service) *mcsv1beta1.ServiceImport {
	if s == nil || !isManaged(s, name.Name) {
		return nil
	}
	at := slices.IndexFunc(s.OwnerReferences, func(r metav1.OwnerReference) bool { return r.Kind == mcsv1beta1.ServiceImportKindName })
	if at < 0 {
		return nil
	}
	i := &mcsv1beta1.ServiceImport{ObjectMeta: metav1.ObjectMeta{
		Namespace: name.Namespace, Name: name.Name, UID: s.OwnerReferences[at].UID, Labels: map[string]string{LabelImport: name.Name},
		Annotations: map[string]string{AnnotationOrigin: s.Annotations[AnnotationOrigin]},
	}}
	i.Spec.IPs = clusterIPs(s)
	return i
}

// withoutImportOwners removes the owner references to earlier ServiceImports.
func withoutImportOwners(refs []metav1.OwnerReference) []metav1.OwnerReference {
	return slices.DeleteFunc(slices.Clone(refs), func(r metav1.OwnerReference) bool { return r.Kind == mcsv1beta1.ServiceImportKindName })
}

// newImport returns a new ServiceImport without IPs. They are added once the endpoints exist.
func (in *Input) newImport() *mcsv1beta1.ServiceImport {
	i := &mcsv1beta1.ServiceImport{ObjectMeta: metav1.ObjectMeta{
		Namespace: in.Name.Namespace, Name: in.Name.Name, Labels: map[string]string{LabelImport: in.Name.Name},
	}}
	in.setImportSpec(i)
	i.Annotations = withOrigin(i.Annotations, in.origin())
	return i
}

// setImportSpec sets the fields of the ServiceImport that come from the exports.
func (in *Input) setImportSpec(i *mcsv1beta1.ServiceImport) {
	i.Spec.Ports = importPorts(in.Service.Ports)
	i.Spec.Type = mcsv1beta1.ClusterSetIP
	affinity := in.affinity()
	i.Spec.SessionAffinity, i.Spec.SessionAffinityConfig = affinity.kubernetes()
	if in.Service.Headless {
		i.Spec.Type, i.Spec.IPs = mcsv1beta1.Headless, nil
		i.Spec.SessionAffinity, i.Spec.SessionAffinityConfig = corev1.ServiceAffinityNone, nil
	}
	in.setProperties(i)
	i.Annotations[AnnotationDerived] = DerivedName(in.Name)
}

// setImportIPs sets the ServiceImport's IPs and its shares annotation.
func (in *Input) setImportIPs(i *mcsv1beta1.ServiceImport, shares []Share) {
	i.Spec.IPFamilies, i.Spec.IPs = in.advertisedIPs(in.Facts.Service)
	if in.Service.Headless {
		i.Spec.IPs = nil
	}
	if len(shares) == 0 {
		delete(i.Annotations, AnnotationShares)
		return
	}
	text, err := json.Marshal(shares)
	if err == nil { // encoding strings and integers cannot fail
		i.Annotations[AnnotationShares] = string(text)
	}
}

// sameImport reports whether two ServiceImports are equal, ignoring their status.
func sameImport(a, b *mcsv1beta1.ServiceImport) bool {
	return sameSpec(a, b) && maps.Equal(a.Labels, b.Labels) && maps.Equal(a.Annotations, b.Annotations)
}

// clusterIPs are the addresses that the API server gave to a Service.
func clusterIPs(s *corev1.Service) []string {
	ips := s.Spec.ClusterIPs
	if len(ips) == 0 && s.Spec.ClusterIP != "" {
		ips = []string{s.Spec.ClusterIP}
	}
	return slices.DeleteFunc(slices.Clone(ips), func(ip string) bool { return ip == "" || ip == corev1.ClusterIPNone })
}

func isHeadless(s *corev1.Service) bool { return s.Spec.ClusterIP == corev1.ClusterIPNone }

// newService returns a new derived Service. It requests the ServiceImport's existing IPs,
// because a clusterset IP must not change during the life of an import.
func (in *Input) newService() *corev1.Service {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{
		Namespace: in.Name.Namespace, Name: DerivedName(in.Name),
		Labels: map[string]string{LabelImport: in.Name.Name, mcsv1beta1.LabelServiceName: in.Name.Name},
	}}
	s.Spec.Type = corev1.ServiceTypeClusterIP
	s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyPreferDualStack)
	switch ips := in.Facts.Import.Spec.IPs; {
	case in.Service.Headless:
		s.Spec.ClusterIP = corev1.ClusterIPNone
	case len(ips) > 0 && !in.Facts.IPsTaken:
		s.Spec.ClusterIP, s.Spec.ClusterIPs = ips[0], slices.Clone(ips)
		s.Spec.IPFamilies = slices.Clone(in.Facts.Import.Spec.IPFamilies)
	}
	if !in.Service.Headless {
		in.narrow(s) // to single-stack, if only one IP family is exported
	}
	in.setServiceSpec(s)
	s.Annotations = withOrigin(nil, in.origin())
	return s
}

// setServiceSpec sets the fields of the derived Service that come from the exports.
func (in *Input) setServiceSpec(s *corev1.Service) {
	s.Spec.Ports = servicePorts(in.Service.Ports)
	affinity := in.affinity()
	s.Spec.SessionAffinity, s.Spec.SessionAffinityConfig = affinity.kubernetes()
	if in.Service.Headless {
		s.Spec.SessionAffinity, s.Spec.SessionAffinityConfig = corev1.ServiceAffinityNone, nil
	}
	s.Spec.Selector = nil
	in.widen(s) // to dual-stack, once the other IP family is exported
	if !owned(s, in.Facts.Import) {
		ref := owner(in.Facts.Import)
		ref.Controller = new(true)
		s.OwnerReferences = append(withoutImportOwners(s.OwnerReferences), ref)
	}
}

func sameService(a, b *corev1.Service) bool {
	return equality.Semantic.DeepEqual(a.Spec, b.Spec) && equality.Semantic.DeepEqual(a.OwnerReferences, b.OwnerReferences)
}

func (in *Input) newSlice(l *layout) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Namespace: in.Name.Namespace, Name: l.name}}
	s.AddressType = l.family
	return in.fill(s, l)
}

// fill sets the mutable fields of a slice.
func (in *Input) fill(s *discoveryv1.EndpointSlice, l *layout) *discoveryv1.EndpointSlice {
	s.Labels = writableCopy(s.Labels)
	delete(s.Labels, corev1.IsHeadlessService)
	delete(s.Labels, LabelSourceNetwork)
	maps.Copy(s.Labels, sliceLabels(in, l))
	s.Annotations = withOrigin(s.Annotations, in.sourceOrigin(l.cluster))
	s.Ports, s.Endpoints = l.ports, l.endpoints(in.Service.Headless)
	switch {
	case in.ownsSlice(s):
	case in.forKeptName:
		s.OwnerReferences = []metav1.OwnerReference{in.keptOwner()}
	default:
		s.OwnerReferences = append(withoutImportOwners(s.OwnerReferences), owner(in.Facts.Import))
	}
	return s
}

// ownsSlice reports whether a slice has the right owner.
func (in *Input) ownsSlice(s *discoveryv1.EndpointSlice) bool {
	if in.forKeptName {
		return slices.Contains(s.OwnerReferences, in.keptOwner())
	}
	return owned(s, in.Facts.Import)
}

func (in *Input) sameLabels(s *discoveryv1.EndpointSlice, want map[string]string) bool {
	_, headless := s.Labels[corev1.IsHeadlessService]
	if headless != in.Service.Headless || s.Labels[LabelSourceNetwork] != want[LabelSourceNetwork] {
		return false
	}
	for k, v := range want {
		if s.Labels[k] != v {
			return false
		}
	}
	return true
}
