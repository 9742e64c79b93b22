//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/must"
)

// get returns the body of a response with status 200. Each call has a connection of its own.
func get(ctx context.Context, url string, header ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	if len(header) == 2 {
		request.Header.Set(header[0], header[1])
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("status %d: %s", response.StatusCode, body)
	}
	return string(body), err
}

// answeredBy waits until a pod whose name has a prefix answers a URL.
func answeredBy(t *testing.T, url, pod string, header ...string) {
	t.Helper()
	eventually(t, time.Minute, url+" to be answered by "+pod, func(ctx context.Context) error {
		found, err := get(ctx, url, header...)
		if err == nil && !strings.HasPrefix(found, pod) {
			err = fmt.Errorf("found %q", found)
		}
		return err
	})
}

func TestAGatewayUsesMTLSAndFailsOverToAnotherRegion(t *testing.T) {
	f := needWorld(t)
	s, west, central := newShop(t, f, "entered"), f.cluster("us-west"), f.cluster("eu-central")
	here := west.injectedSpace(t, s.namespace)
	central.injectedSpace(t, s.namespace)
	t.Cleanup(func() { // before the namespaces are deleted
		must.OK(t, f.each(context.Background(), s.clear))
	})
	west.useSmallGateways(t)
	s.open(west, "web", 1)
	s.open(central, "web", 1)
	s.run(west, "local", 1)
	here.apply(`{apiVersion: federator.dev/v1alpha1, kind: MTLSPolicy, metadata: {name: local}}`)
	here.apply(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: public},
  spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 80}]}}`)
	here.apply(`
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec:
  parentRefs: [{name: public}]
  rules:
    - matches: [{queryParams: [{name: to, value: local}]}]
      backendRefs: [{name: local, port: 80}]
    - backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web, port: 80}]`)
	url := "http://" + here.programmed("public")
	answeredBy(t, url, "web-us-west-")

	// Only mTLS can explain an answer of a Service that refuses plaintext.
	answeredBy(t, url+"/?to=local", "local-us-west-")
	eventually(t, time.Minute, "plaintext to be refused", func(ctx context.Context) error {
		if _, err := west.fetch(ctx, "http://local."+s.namespace); err == nil {
			return errors.New("it is answered")
		}
		return nil
	})
	answeredBy(t, url+"/?to=local", "local-us-west-")

	s.scale(west, "web", 0)
	answeredBy(t, url, "web-eu-central-")
}
