package exports

import (
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/keptname"
)

// This file handles a cluster whose ServiceExports cannot be listed, because a permission or
// the API version is missing. The published services then count as exported, and their
// endpoints are still updated, so that clients are not sent to dead ones.

// export returns the ServiceExport of a service, nil if there is none.
func (w *worker) export(name catalog.ServiceName) *mcs.ServiceExport {
	if w.objects.exportsListed() {
		object, _, _ := w.objects.exports.GetByKey(name.String())
		export, _ := object.(*mcs.ServiceExport)
		return export
	}
	if set := w.published(name); set != nil && !set.Unexported { // an unexported set is published only as the backend of a route
		return exportOf(set)
	}
	return nil
}

// exportOf reconstructs the relevant fields of the ServiceExport that a set was derived from.
func exportOf(set *catalog.EndpointSet) *mcs.ServiceExport {
	x := &mcs.ServiceExport{ObjectMeta: metav1.ObjectMeta{
		Namespace: set.Service.Namespace, Name: set.Service.Name, CreationTimestamp: metav1.NewTime(set.CreatedAt),
	}}
	x.Annotations = map[string]string{IdentitiesAnnotation: strings.Join(set.Identities, ",")}
	if form := set.KeptName(); form != "" {
		x.Annotations[keptname.Annotation] = string(form.Asked())
	}
	if p := set.Properties; p != nil {
		x.Spec.ExportedLabels, x.Spec.ExportedAnnotations = p.Labels, p.Annotations
	}
	return x
}

// unlisted returns since when and why the ServiceExports cannot be read, or "" if they can.
func (w *worker) unlisted() (since time.Time, why string) {
	since, err := w.lacking("serviceexports")
	switch {
	case err != nil:
		return since, err.Error() + "; meanwhile, existing exports stay published and their endpoints are updated"
	case !w.listed:
		return time.Time{}, "kubernetes: the cluster's ServiceExports have not been read yet; existing exports stay published and their endpoints are updated"
	}
	return time.Time{}, ""
}

// recheck runs periodically. While the exports are unreadable it derives all Services again, because the replica may only now
// have learned which ones it published. It also sends an update when exports or nodes become readable or unreadable.
func (w *worker) recheck() {
	switch {
	case !w.begun: // the required informers have not synced yet
		return
	case !w.objects.exportsListed():
		w.mark(w.objects.services.List())
		w.processDirty()
	case !w.listed: // the exports have just become readable
		w.mark(w.objects.exports.List())
		for _, set := range w.sent { // their exports may have been deleted meanwhile
			w.dirty.markService(set.Service)
		}
		w.processDirty()
		w.listed = true // from now on, a service without an export is withdrawn
		w.publish()
		return
	}
	nodesMissing := !w.objects.nodesListed()
	if _, why := w.unlisted(); why != w.unlistedReason || nodesMissing != w.sentWithoutNodes {
		w.scheduleBatch()
	}
}

func (w *worker) mark(all []any) {
	for _, object := range all {
		if m, err := meta.Accessor(object); err == nil {
			w.dirty.markService(catalog.ServiceName{Namespace: m.GetNamespace(), Name: m.GetName()})
		}
	}
}
