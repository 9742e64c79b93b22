//go:build e2e && linux

package kube_test

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// loopbackCertificate writes one for 127.0.0.1 with its key, and returns the files and a free address there.
func loopbackCertificate(t *testing.T, f *fleet.Fleet) (certificate, key, address string) {
	s := httptest.NewTLSServer(nil)
	defer s.Close()
	der, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	must.OK(t, err)
	return f.Write("web.pem", string(identity.PEM(s.Certificate().Raw))), f.Write("web.key", string(identity.KeyPEM(der))), s.Listener.Addr().String()
}

// throughOpenID has pods of two regions show their JWT SVIDs to the API server of one.
func throughOpenID(t *testing.T, west, eu *site) {
	certificate, key, address := loopbackCertificate(t, west.fleet)
	issuer := "https://" + address + "/prod"
	config, err := os.ReadFile(filepath.Join(west.fleet.Dir, west.Name+".yaml"))
	must.OK(t, err)
	west.replica.Stop()
	west.fleet.Config = west.fleet.Write("endpoint.yaml", fmt.Sprintf("%sbundleEndpoint: {listen: %q, certificate: %q, key: %q}\n", config, address, certificate, key))
	west.replica.Start()
	west.replica.Ready()
	west.replica.CLI("ca", "set", "--issuer", issuer, "--refresh", "1s", "--yes").OK(t)
	must.OK(t, eu.RestartAPIServer(t.Context(), "--oidc-issuer-url="+issuer, "--oidc-client-id=kubernetes", "--oidc-ca-file="+certificate, "--oidc-username-prefix=-"))

	asked := 0
	// reviewed returns the header of a new token that the API server takes.
	reviewed := func(socket string) (string, error) {
		wait.For(t.Context(), 500*time.Millisecond)
		asked++
		result := west.fleet.Run("svid", "jwt", "--workload-api", socket, "--audience", "kubernetes", "--audience", fmt.Sprint(asked))
		if result.Code != 0 {
			return "", errors.New(result.Err)
		}
		review := &authentication.TokenReview{Spec: authentication.TokenReviewSpec{Token: strings.TrimSpace(result.Out)}}
		review, err := eu.Clients.Core.AuthenticationV1().TokenReviews().Create(t.Context(), review, metav1.CreateOptions{})
		if err == nil && review.Status.User.Username != webID {
			err = fmt.Errorf("expected the user %s, found %+v", webID, review.Status)
		}
		header, _, _ := strings.Cut(result.Out, ".")
		return header, err
	}
	first := map[string]string{} // by socket
	for _, s := range []*site{west, eu} {
		socket := s.serveSocket(t)
		must.OK(t, await.Poll(t.Context(), soon, func() (err error) { first[socket], err = reviewed(socket); return err }))
	}
	west.replica.CLI("ca", "rotate", "jwt", "--yes").OK(t)
	for socket := range first {
		must.OK(t, await.Poll(t.Context(), soon, func() error {
			header, err := reviewed(socket)
			if must.OK(t, err); header == first[socket] {
				return errors.New("found the first key")
			}
			return nil
		}))
	}
}

// serveSocket runs svid serve as the sidecar of a pod.
func (s *site) serveSocket(t *testing.T) string {
	socket, log := filepath.Join(s.fleet.Dir, s.Name+"-api.sock"), filepath.Join(s.fleet.Dir, s.Name+"-api.log")
	trust, token := s.trust(), s.ours(s.pod("web-openid"))
	s.answered(trust, token, t.TempDir()).OK(t) // the replica is back, and so is its API server
	cmd := s.fleet.Command("svid", "serve", "--listen", socket, "--agent", s.replica.Peer, "--token-file", s.fleet.Write(s.Name+".token", token))
	for name, value := range trust {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	process, err := child.Launch(s.fleet.Start, log, cmd)
	must.OK(t, err)
	t.Cleanup(func() {
		if process.End(syscall.SIGTERM, soon); t.Failed() {
			t.Log(child.Tail(log, 10))
		}
	})
	return socket
}
