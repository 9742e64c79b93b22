package inject

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	admissionv1 "k8s.io/api/admission/v1"
)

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
