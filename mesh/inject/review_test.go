package inject

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

func testReviewer() Reviewer {
	return Reviewer{Namespace: "federator-system", Settings: func() (Settings, error) { return testSettings(), nil }}
}

func post(r Reviewer, path string, body []byte) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	r.ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, bytes.NewReader(body)))
	return w
}

// reviewOf returns the review of a new pod, or of an update if old is set.
func reviewOf(t testing.TB, namespace string, pod, old *corev1.Pod) []byte {
	request := &admissionv1.AdmissionRequest{
		UID: "1", Kind: metav1.GroupVersionKind{Kind: "Pod"}, Namespace: namespace,
		Operation: admissionv1.Create, Object: runtime.RawExtension{Object: pod},
	}
	if old != nil {
		request.Operation, request.OldObject.Object = admissionv1.Update, old
	}
	body, err := json.Marshal(admissionv1.AdmissionReview{Request: request})
	if err != nil {
		t.Fatal(err)
	}
	return body
}

func answer(t *testing.T, r Reviewer, path string, body []byte) *admissionv1.AdmissionResponse {
	t.Helper()
	var review admissionv1.AdmissionReview
	if err := json.Unmarshal(post(r, path, body).Body.Bytes(), &review); err != nil || review.Response.UID != "1" {
		t.Fatalf("got %+v, %v", review, err)
	}
	return review.Response
}

func TestThePatchLeadsToTheInjectedPod(t *testing.T) {
	once := injected(t, parsePod(t, probedPod), testSettings())
	reordered, optedOut := once.DeepCopy(), once.DeepCopy()
	slices.Reverse(reordered.Spec.InitContainers)
	slices.Reverse(reordered.Spec.Volumes)
	optedOut.Labels[InjectLabel] = Disabled
	for name, pod := range map[string]*corev1.Pod{
		"minimal":    parsePod(t, "{metadata: {name: web}, spec: {containers: [{name: app}]}}"),
		"probed":     parsePod(t, probedPod),
		"reordered":  reordered,
		"opted out":  optedOut,
		"only label": parsePod(t, `{metadata: {name: web, labels: {federator.dev/injected: "true"}}, spec: {hostNetwork: true}}`),
	} {
		t.Run(name, func(t *testing.T) {
			want := injected(t, pod, testSettings())
			patch, err := json.Marshal(jsonPatch(pod, want))
			if err != nil {
				t.Fatal(err)
			}
			expectSame(t, want, patched(t, pod, patch))
		})
	}
	if response := answer(t, testReviewer(), InjectPath, reviewOf(t, "shop", once, nil)); !response.Allowed || response.Patch != nil {
		t.Errorf("a second review: got %s, %v", response.Patch, response.Result)
	}
}

// patched applies a JSON patch with the library that the API server uses.
func patched(t *testing.T, pod *corev1.Pod, patch []byte) *corev1.Pod {
	t.Helper()
	operations, err := jsonpatch.DecodePatch(patch)
	if err != nil {
		t.Fatal(err)
	}
	before, err := json.Marshal(pod)
	if err != nil {
		t.Fatal(err)
	}
	after, err := operations.Apply(before)
	if err != nil {
		t.Fatal(err)
	}
	return parsePod(t, string(after))
}

func TestReviews(t *testing.T) {
	plain := parsePod(t, probedPod)
	meshed := injected(t, plain, testSettings())
	forged, unlabeled, excluded, relabeled := plain.DeepCopy(), meshed.DeepCopy(), meshed.DeepCopy(), meshed.DeepCopy()
	forged.Labels[InjectedLabel] = "true"
	delete(unlabeled.Labels, InjectedLabel)
	excluded.Annotations[ExcludeInboundPorts] = "80"
	relabeled.Labels["app"] = "other"
	for name, test := range map[string]struct {
		path, namespace string
		pod, old        *corev1.Pod
		patched         bool
		refusal         string
	}{
		"a new pod":             {path: InjectPath, namespace: "shop", pod: plain, patched: true},
		"a replica":             {path: InjectPath, namespace: "federator-system", pod: plain},
		"a system pod":          {path: InjectPath, namespace: "kube-system", pod: plain},
		"a conflict":            {path: InjectPath, pod: parsePod(t, "spec: {containers: [{name: federator-agent}]}"), refusal: "federator.dev/inject=disabled"},
		"a pod from Git":        {path: GuardPath, pod: meshed},
		"a forged label":        {path: GuardPath, pod: forged, refusal: "but no sidecar"},
		"the label is added":    {path: GuardPath, pod: forged, old: plain, refusal: "cannot be changed"},
		"the label is removed":  {path: GuardPath, pod: unlabeled, old: meshed, refusal: "cannot be changed"},
		"a port is excluded":    {path: GuardPath, pod: excluded, old: meshed, refusal: "cannot be changed"},
		"a wrong label is gone": {path: GuardPath, pod: plain, old: forged},
		"another label changes": {path: GuardPath, pod: relabeled, old: meshed},
	} {
		got := answer(t, testReviewer(), test.path, reviewOf(t, test.namespace, test.pod, test.old))
		explained := got.Allowed || strings.Contains(got.Result.Message, test.refusal)
		if got.Allowed != (test.refusal == "") || (got.Patch != nil) != test.patched || !explained {
			t.Errorf("%s: got allowed %t, a patch of %d bytes and %v", name, got.Allowed, len(got.Patch), got.Result)
		}
	}
}

func TestAReplicaWithoutSettingsRefusesPods(t *testing.T) {
	r := Reviewer{Namespace: "federator-system", Settings: func() (Settings, error) { return Settings{}, errors.New("no Service") }}
	if got := answer(t, r, InjectPath, reviewOf(t, "shop", parsePod(t, probedPod), nil)); got.Allowed {
		t.Error("a pod was admitted without a sidecar")
	}
}

func TestInvalidRequestsAreRefused(t *testing.T) {
	for body, want := range map[string]int{
		"{}":                                http.StatusBadRequest,
		"[":                                 http.StatusBadRequest,
		strings.Repeat(" ", maxReview+1):    http.StatusRequestEntityTooLarge,
		strings.Repeat("{},", maxObjects+1): http.StatusRequestEntityTooLarge,
	} {
		if got := post(testReviewer(), InjectPath, []byte(body)).Code; got != want {
			t.Errorf("%.20q: got %d, want %d", body, got, want)
		}
	}
}

func FuzzReview(f *testing.F) {
	pod := parsePod(f, probedPod)
	once, _ := Pod(pod, testSettings())
	f.Add(reviewOf(f, "shop", pod, nil))
	f.Add(reviewOf(f, "shop", once, nil))
	f.Fuzz(func(t *testing.T, body []byte) {
		if w := post(testReviewer(), InjectPath, body); w.Code == http.StatusOK && !json.Valid(w.Body.Bytes()) {
			t.Errorf("got %s", w.Body)
		}
	})
}

// The webhooks run in the order of their names, so Istio's sidecar is not there yet when federator's webhook is first called.
func TestAPodOfAnotherMeshGetsNoSecondSidecar(t *testing.T) {
	r := testReviewer()
	r.NamespaceOf = func(name string) *corev1.Namespace {
		if name != "istio" {
			return nil
		}
		return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"istio-injection": "enabled"}}}
	}
	for _, c := range []struct{ namespace, pod, warning string }{
		{"istio", "spec: {containers: [{name: app}]}", "Istio captures"},
		{"shop", "spec: {containers: [{name: app}, {name: linkerd-proxy}]}", "Linkerd captures"},
		{"istio", "{metadata: {labels: {sidecar.istio.io/inject: 'false'}}, spec: {containers: [{name: app}]}}", ""},
	} {
		response := answer(t, r, InjectPath, reviewOf(t, c.namespace, parsePod(t, c.pod), nil))
		warnings := strings.Join(response.Warnings, " ")
		if !response.Allowed || (response.Patch != nil) != (c.warning == "") || !strings.Contains(warnings, c.warning) {
			t.Errorf("%s in %s: got the patch %.40q and the warnings %q", c.pod, c.namespace, response.Patch, warnings)
		}
	}
}
