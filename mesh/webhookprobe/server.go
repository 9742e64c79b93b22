package webhookprobe

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	admissionv1 "k8s.io/api/admission/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/identity"
)

const (
	// Command is the hidden command that calls [Serve], and CredentialsVariable has its certificate and key.
	Command, CredentialsVariable = "test-webhook", "FEDERATOR_TEST_CREDENTIALS"
	// answer is the message with which the probe refuses every object. It proves that the API server has reached the pod.
	answer = "the API server has reached federator's test pod"
)

// newCredentials returns a self-signed certificate for a name, and the same with its key, in PEM. They protect nothing, and
// exist only because the API server calls no webhook without TLS.
func newCredentials(name string) (certificate, withKey []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{DNSNames: []string{name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	certificate = identity.PEM(der)
	return certificate, append(identity.KeyPEM(keyDER), certificate...), err
}

// Serve refuses every admission review until ctx ends. It closes the listener.
func Serve(ctx context.Context, l net.Listener, credentials []byte) error {
	defer l.Close()
	pair, err := tls.X509KeyPair(credentials, credentials)
	if err != nil {
		return fmt.Errorf("%s: %w", CredentialsVariable, err)
	}
	server := &http.Server{Handler: http.HandlerFunc(refuse), ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{pair}})); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func refuse(w http.ResponseWriter, r *http.Request) {
	var review admissionv1.AdmissionReview
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&review); err != nil || review.Request == nil {
		http.Error(w, "expected an AdmissionReview", http.StatusBadRequest)
		return
	}
	review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Result: &metav1.Status{Message: answer}}
	review.Request = nil
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(review) // the API server has gone
}
