package imports

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/kube/keptname"
)

// reportExport brings the conditions of this cluster's ServiceExport up to date.
func (p *planner) reportExport() {
	export := p.Facts.Export
	if export == nil || p.Verdict == nil || export.DeletionTimestamp != nil { // Verdict is nil until the export has been validated
		return
	}
	// If the import was written from newer data than this replica has, leave the export's conditions as they are.
	if behind := p.Knowledge.behind(p.importOrigin); behind != "" {
		p.Behind = cmp.Or(p.Behind, behind)
		return
	}
	want := p.exportConditions()
	if p.Verdict.Valid && p.kept.Asked() {
		want = append(want, p.keptCondition())
	}
	changed := setTransitionTimes(export.Status.Conditions, want, export.Generation, p.Now)
	for _, optional := range []string{string(mcsv1beta1.ServiceExportConditionConflict), keptname.Condition} {
		if meta.FindStatusCondition(want, optional) == nil && meta.FindStatusCondition(export.Status.Conditions, optional) != nil {
			changed = true // remove the condition, which no longer applies
		}
	}
	if !changed {
		return
	}
	next := &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{
		Namespace: export.Namespace, Name: export.Name, UID: export.UID, ResourceVersion: export.ResourceVersion,
	}}
	next.Status.Conditions = want
	p.write(ApplyStatus, next, exportNotes(export.Status.Conditions, want)...)
}

// exportNotes returns the Events for the changes in an export's conditions.
func exportNotes(have, want []metav1.Condition) (notes []Note) {
	for _, w := range want {
		at := slices.IndexFunc(have, func(h metav1.Condition) bool { return h.Type == w.Type })
		if at >= 0 && have[at].Status == w.Status && have[at].Reason == w.Reason {
			continue
		}
		isTrue := w.Status == metav1.ConditionTrue
		n := Note{OnExport: true, Reason: w.Reason, Message: w.Message}
		switch mcsv1beta1.ServiceExportConditionType(w.Type) {
		case mcsv1beta1.ServiceExportConditionValid:
			n.Warning = !isTrue
			if isTrue {
				continue // the Event for Ready reports the success
			}
		case mcsv1beta1.ServiceExportConditionReady:
			n.Warning = w.Reason == ReasonExportRefused
			if !isTrue && !n.Warning {
				continue // the export is pending, or the Event for Valid has the reason
			}
		case keptname.Condition:
			if w.Reason == string(mcsv1beta1.ServiceExportReasonPending) || w.Reason == ReasonExportRefused {
				continue
			}
			n.Warning = !isTrue
			if isTrue {
				n.Reason = keptname.Condition
			}
		case mcsv1beta1.ServiceExportConditionConflict:
			n.Warning = isTrue
			if isTrue {
				n.Reason = "Conflict"
			} else if at < 0 {
				continue // there was no conflict to resolve
			}
		}
		notes = append(notes, n)
	}
	return notes
}
