package imports

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// Reasons of conditions besides those of the Multi-Cluster Services API.
const (
	// ReasonExportRefused is the reason of Ready=False on an export that the export rules
	// forbid. The export stays Valid.
	ReasonExportRefused = "ExportRefused"
	// ReasonNameTaken is the reason of Ready=False on an import whose derived Service's name is
	// used by an unmanaged object.
	ReasonNameTaken = "NameTaken"
)

// Verdict is the result of processing one of this cluster's ServiceExports.
type Verdict struct {
	// Valid is true if the Service exists and can be exported. Otherwise Reason ("NoService",
	// "InvalidServiceType") and Message say why. For a valid export, Message may list
	// omissions.
	Valid   bool
	Reason  string
	Message string
	// Refused describes the export rule that forbids the export, or is empty.
	Refused string
}

// condition returns a condition without its generation and time, which [setTransitionTimes] sets.
func condition(kind string, holds bool, reason, message string) metav1.Condition {
	status := metav1.ConditionFalse
	if holds {
		status = metav1.ConditionTrue
	}
	return metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message}
}

// setTransitionTimes sets the generation and transition time of the wanted conditions. A condition whose
// status is unchanged keeps its time. It reports whether anything differs from have.
func setTransitionTimes(have, want []metav1.Condition, generation int64, now metav1.Time) bool {
	changed := false
	for i := range want {
		w := &want[i]
		w.ObservedGeneration, w.LastTransitionTime = generation, now
		at := slices.IndexFunc(have, func(h metav1.Condition) bool { return h.Type == w.Type })
		if at < 0 {
			changed = true
			continue
		}
		h := &have[at]
		if h.Status == w.Status {
			w.LastTransitionTime = h.LastTransitionTime
		}
		changed = changed || h.Status != w.Status || h.Reason != w.Reason || h.Message != w.Message ||
			h.ObservedGeneration != w.ObservedGeneration
	}
	return changed
}

// Exportable is the default message of the condition Valid=True.
const Exportable = "the Service can be exported"

// exportConditions returns the conditions for this cluster's ServiceExport.
func (in *Input) exportConditions() []metav1.Condition {
	v := in.Verdict
	valid, ready := string(mcsv1beta1.ServiceExportConditionValid), string(mcsv1beta1.ServiceExportConditionReady)
	if !v.Valid {
		return []metav1.Condition{
			condition(valid, false, v.Reason, v.Message),
			condition(ready, false, string(mcsv1beta1.ServiceExportReasonFailed), "not exported: "+v.Message),
		}
	}
	out := []metav1.Condition{condition(valid, true, string(mcsv1beta1.ServiceExportReasonValid), cmp.Or(v.Message, Exportable))}
	switch {
	case v.Refused != "":
		return append(out, condition(ready, false, ReasonExportRefused, v.Refused))
	case !in.isExporter():
		return append(out, condition(ready, false, string(mcsv1beta1.ServiceExportReasonPending), "the region has not stored the export yet"))
	}
	out = append(out, condition(ready, true, string(mcsv1beta1.ServiceExportReasonExported), "exported to the federation as cluster "+in.Cluster))
	reasons, message := in.conflicts()
	if len(reasons) == 0 {
		return append(out, condition(string(mcsv1beta1.ServiceExportConditionConflict), false,
			string(mcsv1beta1.ServiceExportReasonNoConflicts), "all exports agree"))
	}
	return append(out, condition(string(mcsv1beta1.ServiceExportConditionConflict), true, strings.Join(reasons, ","), message))
}

func (in *Input) isExporter() bool {
	return in.Service != nil && slices.ContainsFunc(in.Service.Backends, func(b catalog.Backend) bool { return b.Set.Cluster == in.Cluster })
}

// conflicts returns the reasons for which the clusters' exports conflict, and a message with the values that apply.
func (in *Input) conflicts() (reasons []string, message string) {
	oldest, exports := in.oldest(), len(in.Service.Backends)
	var types, ports, affinities, timeouts, ipFamilies int // the numbers of exports that disagree on each property
	properties := map[catalog.ConflictReason]int{}
	oldestAffinity, allFamilies := in.affinity(), in.exportedFamilies()
	for i := range in.Service.Backends {
		set := in.Service.Backends[i].Set
		types += btoi(set.Headless != in.Service.Headless)
		ports += btoi(!in.hasExactPorts(set.Ports))
		timeout := affinity(set.AffinitySeconds) // 0 means no session affinity
		if !in.Service.Headless && timeout != oldestAffinity {
			bothHaveAffinity := timeout != 0 && oldestAffinity != 0
			timeouts += btoi(bothHaveAffinity)
			affinities += btoi(!bothHaveAffinity)
		}
		for _, reason := range catalog.Disagreements(set, oldest.Set) {
			properties[reason]++
		}
		reachable := in.reachableFamilies(&in.Service.Backends[i])
		ipFamilies += btoi(reachable != families{} && reachable != allFamilies)
	}
	var sentences []string
	addConflict := func(reason mcsv1beta1.ServiceExportConditionReason, disagree int, outcome string) {
		if disagree > 0 {
			reasons = append(reasons, string(reason))
			sentences = append(sentences, fmt.Sprintf("%s; %d of %d clusters disagree", outcome, disagree, exports))
		}
	}
	kind, _ := oldestAffinity.kubernetes()
	winner := "the oldest export, in cluster " + oldest.Set.Cluster
	addConflict(mcsv1beta1.ServiceExportReasonPortConflict, ports, "ports differ: the import has the ports of all clusters, "+
		"and each port routes to the clusters that expose it; "+
		"for ports with the same name, or the same protocol and number, the oldest export decides")
	addConflict(mcsv1beta1.ServiceExportReasonTypeConflict, types, fmt.Sprintf("type: %s, from %s", typeOf(in.Service), winner))
	addConflict(mcsv1beta1.ServiceExportReasonSessionAffinityConflict, affinities, fmt.Sprintf("session affinity: %s, from %s", kind, winner))
	addConflict(mcsv1beta1.ServiceExportReasonSessionAffinityConfigConflict, timeouts,
		fmt.Sprintf("session affinity: %d s, from %s", oldestAffinity, winner))
	for _, p := range in.properties() {
		addConflict(mcsv1beta1.ServiceExportConditionReason(p.reason), properties[p.reason], fmt.Sprintf("%s %s", p.outcome, winner))
	}
	addConflict(mcsv1beta1.ServiceExportReasonIPFamilyConflict, ipFamilies,
		"IP families: a client reaches only the clusters that have endpoints in its IP family")
	return reasons, strings.Join(sentences, ". ")
}

// property is a conflict reason, with a description of the value that applies.
type property struct {
	reason  catalog.ConflictReason
	outcome string // the start of a sentence that ends in "the oldest export"
}

// properties describes the service's effective [catalog.Properties]. It does not quote labels
// and annotations, which are untrusted text.
func (in *Input) properties() []property {
	var p catalog.Properties
	if in.Service.Properties != nil {
		p = *in.Service.Properties
	}
	return []property{
		{catalog.LabelsConflict, "exported labels: those of"},
		{catalog.AnnotationsConflict, "exported annotations: those of"},
		{catalog.InternalTrafficPolicyConflict, "internal traffic policy: " + string(internalTraffic(&p)) + ", from"},
		{catalog.TrafficDistributionConflict, "traffic distribution: " + cmp.Or(p.TrafficDistribution, "none") + ", from"},
	}
}

// hasExactPorts reports whether an exporter has exactly the service's ports.
func (in *Input) hasExactPorts(ports []catalog.Port) bool {
	return len(ports) == len(in.Service.Ports) && !slices.ContainsFunc(ports, func(p catalog.Port) bool {
		return !slices.Contains(in.Service.Ports, p)
	})
}

func typeOf(s *catalog.Service) mcsv1beta1.ServiceImportType {
	if s.Headless {
		return mcsv1beta1.Headless
	}
	return mcsv1beta1.ClusterSetIP
}

// importCondition returns the import's Ready condition. misplaced is a share of the traffic in parts
// per million, and is mentioned if it exceeds the tolerance.
func (in *Input) importCondition(state importState, misplaced uint64) metav1.Condition {
	ready := string(mcsv1beta1.ServiceImportConditionReady)
	switch state {
	case stateNameTaken:
		return condition(ready, false, ReasonNameTaken, fmt.Sprintf(
			"Service %s exists but is not managed by this import (it has no label %s=%s); delete or rename it",
			DerivedName(in.Name), LabelImport, in.Name.Name))
	case stateWaiting:
		return condition(ready, false, string(mcsv1beta1.ServiceImportReasonPending), "the derived Service has no cluster IP yet")
	case stateNoUsableFamily:
		return condition(ready, false, string(mcsv1beta1.ServiceImportReasonIPFamilyNotSupported),
			"no exported endpoint is in an IP family that this cluster's Services support; loopback and link-local addresses are ignored")
	}
	message := "imported"
	if p := percent(misplaced, unit); p > percent(tolerance, unit) {
		cause := "weights can only be approximated by the number of endpoints"
		if in.onePort {
			cause += ", which must all have the same target port for OVN-Kubernetes"
		}
		message = fmt.Sprintf("imported; %d %% of the traffic goes elsewhere than wanted: %s; see the annotation %s", p, cause, AnnotationShares)
	}
	return condition(ready, true, string(mcsv1beta1.ServiceImportReasonReady), message)
}

type importState int

const (
	stateReady          importState = iota // the derived Service is usable
	stateWaiting                           // the derived Service is missing, or has no cluster IP yet
	stateNameTaken                         // an unmanaged Service has the derived Service's name
	stateNoUsableFamily                    // no endpoint is in an IP family of this cluster
)
