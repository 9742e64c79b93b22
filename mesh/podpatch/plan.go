package podpatch

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube/keptname"
)

// Plan contains the objects and patches to apply.
type Plan struct {
	ConfigMap, Workload Object
	// Patches change the target ports of Services.
	Patches []Object
	// Offers are the exported Services that offer mTLS afterwards.
	Offers []Offer
	// Notes tell which connections would bypass Envoy.
	Notes []string

	routings []*routing
}

// Offer is a Service that offers mTLS.
type Offer struct {
	// Service is NAMESPACE/NAME.
	Service string
	// Ports lists the ports that can require mTLS, with commas; it is empty if all can.
	Ports string

	export *mcs.ServiceExport
	patch  Object
}

// Objects returns the ConfigMap and all patches, in the order in which they are applied.
func (p *Plan) Objects() []Object {
	objects := append([]Object{p.ConfigMap, p.Workload}, p.Patches...)
	for _, o := range p.Offers {
		objects = append(objects, o.patch)
	}
	return objects
}

// Plan computes the plan for an addition. It changes nothing in the cluster.
func (w *Workload) Plan(ctx context.Context, a *Addition) (*Plan, error) {
	if a.Image != "" {
		if pod, err := w.tryPod(ctx, &w.template); err == nil { // the user may not be allowed to
			w.admitted = pod
		}
	}
	patch, err := w.patch(a)
	if err != nil {
		return nil, err
	}
	p := &Plan{ConfigMap: w.configMap(a), Workload: patch}
	services, err := w.services(ctx, a.GRPC || len(a.Serve) > 0)
	for i := 0; err == nil && i < len(services); i++ {
		err = w.planService(ctx, p, &services[i], a)
	}
	return p, err
}

// services returns the Services that select the pods. If the pods neither serve mTLS now nor will,
// the user needs no permission to list them.
func (w *Workload) services(ctx context.Context, serves bool) ([]corev1.Service, error) {
	if !serves && w.template.Annotations[serveAnnotation] == "" {
		return nil, nil
	}
	list, err := w.cluster.Core.CoreV1().Services(w.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("context %s: find the Services of %s: %w", w.cluster.Context, w, err)
	}
	return slices.DeleteFunc(list.Items, func(s corev1.Service) bool {
		selector := labels.SelectorFromSet(keptname.OwnSelector(&s))
		return selector.Empty() || keptname.OwnerOf(&s) != s.Name || !selector.Matches(labels.Set(w.template.Labels))
	}), nil
}

func (w *Workload) planService(ctx context.Context, p *Plan, s *corev1.Service, a *Addition) error {
	export, err := w.cluster.MCS.MulticlusterV1beta1().ServiceExports(w.Namespace).Get(ctx, s.Name, metav1.GetOptions{})
	exported := err == nil
	if !exported && !apierrors.IsNotFound(err) {
		return fmt.Errorf("context %s: %w", w.cluster.Context, err)
	}
	r, err := w.route(s, a)
	switch {
	case err != nil && exported:
		return err
	case err != nil:
		r = &routing{service: s}
	}
	if len(a.Serve) > 0 {
		p.Notes = append(p.Notes, r.notes(exported)...)
	}
	if !exported { // its callers, such as an Ingress, have no certificates
		r.wanted = r.kept()
	}
	p.routings = append(p.routings, r)
	if patch := w.servicePatch(r); patch != nil {
		p.Patches = append(p.Patches, patch)
	}
	if exported && (a.GRPC || len(r.viaEnvoy) > 0) {
		offer := Offer{Service: w.Namespace + "/" + s.Name, export: export, patch: w.offer(export)}
		if len(r.direct) > 0 {
			offer.Ports = numbers(r.viaEnvoy)
		}
		p.Offers = append(p.Offers, offer)
	}
	return nil
}

// offer adds the workload's service account, and those of other workloads behind the same Service,
// to the identities of an export.
func (w *Workload) offer(export *mcs.ServiceExport, others ...string) Object {
	accounts := strings.FieldsFunc(export.Annotations[kubenames.IdentitiesAnnotation], func(c rune) bool { return c == ',' || unicode.IsSpace(c) })
	for _, account := range append([]string{w.Account()}, others...) {
		accounts = lists.AppendNew(accounts, account)
	}
	o := w.object(mcs.GroupVersion.String(), "ServiceExport", export.Name)
	o["metadata"].(Object)["annotations"] = Object{kubenames.IdentitiesAnnotation: strings.Join(accounts, ",")}
	return o
}
