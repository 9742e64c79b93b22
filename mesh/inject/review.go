package inject

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/internal/brief"
)

const (
	// maxReview fits two objects of the largest size that the API server accepts, in bytes.
	maxReview = 7 << 20
	// maxObjects limits the JSON objects in a review. Three bytes can become a container of 400.
	maxObjects = 100_000
)

// Reviewer answers the API server's admission reviews of pods.
type Reviewer struct {
	// Namespace is that of the replicas, whose pods are never injected.
	Namespace string
	// Settings returns the current settings, without a secret.
	Settings func() (Settings, error)
	// Sizing returns that of a namespace. It may be nil.
	Sizing func(namespace string) Sizing
	// NamespaceOf returns a namespace, or nil if it is not known. It may be nil.
	NamespaceOf func(name string) *corev1.Namespace
}

// review answers a request to [InjectPath] or [GuardPath].
func (r Reviewer) review(path string, request *admissionv1.AdmissionRequest) *admissionv1.AdmissionResponse {
	response := &admissionv1.AdmissionResponse{UID: request.UID}
	var pod corev1.Pod
	err := json.Unmarshal(request.Object.Raw, &pod)
	switch {
	case request.Kind.Kind != "Pod" || request.SubResource != "":
		err = fmt.Errorf("expected a pod, found %.80q; correct the rules of the MutatingWebhookConfiguration %s",
			request.Kind.Kind, ConfigurationName)
	case err != nil:
		err = fmt.Errorf("cannot read the pod: %w", err)
	case request.Operation == admissionv1.Update:
		err = checkUpdate(&pod, request.OldObject.Raw)
	case request.Namespace == r.Namespace || request.Namespace == metav1.NamespaceSystem, path == GuardPath && !r.hasForeignSidecar(&pod):
		err = checkLabel(&pod)
	default:
		err = r.inject(&pod, request.Namespace, response)
	}
	response.Allowed = err == nil
	if err != nil {
		response.Result = &metav1.Status{Code: http.StatusForbidden, Message: brief.OneLine(err)}
	}
	return response
}

func (r Reviewer) inject(pod *corev1.Pod, namespace string, response *admissionv1.AdmissionResponse) error {
	var settings Settings
	var err error
	reason := Skipped(pod)
	if reason == "" && r.NamespaceOf != nil {
		reason = SkippedForMesh(r.NamespaceOf(namespace), pod)
	}
	if reason == "" {
		settings, err = r.Settings()
	} else if pod.Labels[InjectLabel] != Disabled {
		response.Warnings = []string{"the pod gets no federator sidecar, because " + reason}
	}
	if err != nil {
		return fmt.Errorf("this replica cannot inject sidecars yet: %w", err)
	}
	settings.Secret = rand.Text()
	if r.Sizing != nil {
		settings.Sizing = r.Sizing(namespace)
		settings.User = userIn(settings.Sizing.Namespace)
	}
	injected := pod.DeepCopy()
	if reason == "" {
		injected, err = Pod(pod, settings)
	} else {
		remove(injected)
	}
	if err != nil {
		return fmt.Errorf("cannot add a sidecar: %w; to run the pod without one, label it %s=%s", err, InjectLabel, Disabled)
	}
	if steps := jsonPatch(pod, injected); len(steps) > 0 {
		response.PatchType = new(admissionv1.PatchTypeJSONPatch)
		response.Patch, err = json.Marshal(steps)
	}
	return err
}

// checkLabel refuses a new pod that claims to have a sidecar and has none.
func checkLabel(pod *corev1.Pod) error {
	if _, labeled := pod.Labels[InjectedLabel]; labeled && !Has(pod) {
		return fmt.Errorf("the pod has the label %s but no sidecar; remove that label, and ask for a sidecar with %s=%s",
			InjectedLabel, InjectLabel, Enabled)
	}
	return nil
}

// checkUpdate refuses to change what callers are told about a running pod, because its capture rules stay as they are.
func checkUpdate(pod *corev1.Pod, oldObject []byte) error {
	var old corev1.Pod
	if err := json.Unmarshal(oldObject, &old); err != nil {
		return fmt.Errorf("cannot read the previous pod: %w", err)
	}
	switch {
	case Has(&old) != Has(pod), old.Labels[InjectedLabel] == "" && pod.Labels[InjectedLabel] != "":
		return errors.New("the label " + InjectedLabel + " says whether a pod has a sidecar, and cannot be changed; replace the pod instead")
	case Has(pod) && old.Annotations[ExcludeInboundPorts] != pod.Annotations[ExcludeInboundPorts]:
		return errors.New("the annotation " + ExcludeInboundPorts + " cannot be changed on a running pod; change it in the pod's template")
	}
	return nil
}

// hasForeignSidecar reports whether a new pod has a sidecar that could never reach this cluster's replicas, as one
// that was saved from another cluster or from an earlier installation does.
func (r Reviewer) hasForeignSidecar(pod *corev1.Pod) bool {
	if !Has(pod) {
		return false
	}
	current, err := r.Settings()
	if err != nil {
		return false // the pod may be right, and check reports it otherwise
	}
	saved := SettingsOf(pod)
	return saved.TrustDomain != current.TrustDomain || saved.Region != current.Region || saved.Cluster != current.Cluster ||
		saved.Agents != current.Agents || saved.XDS != current.XDS
}

// ServeHTTP serves [InjectPath] and [GuardPath]. It needs no authentication: a review changes nothing, and
// reveals only what every injected pod shows.
func (r Reviewer) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if path := request.URL.Path; request.Method != http.MethodPost || path != InjectPath && path != GuardPath {
		http.Error(w, "expected POST "+InjectPath+" or POST "+GuardPath, http.StatusNotFound)
		return
	}
	body, err := io.ReadAll(io.LimitReader(request.Body, maxReview+1))
	if len(body) > maxReview || bytes.Count(body, []byte("{")) > maxObjects {
		http.Error(w, fmt.Sprintf("expected a review of at most %d bytes and %d objects", maxReview, maxObjects), http.StatusRequestEntityTooLarge)
		return
	}
	var review admissionv1.AdmissionReview
	if err != nil || json.Unmarshal(body, &review) != nil || review.Request == nil {
		http.Error(w, "expected an AdmissionReview of admission.k8s.io/v1 with a request", http.StatusBadRequest)
		return
	}
	answer := admissionv1.AdmissionReview{TypeMeta: review.TypeMeta, Response: r.review(request.URL.Path, review.Request)}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the API server has gone
}
