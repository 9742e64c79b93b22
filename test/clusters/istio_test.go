//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// movedApplication is testdata/istio in one cluster.
type movedApplication struct {
	space
	// client is the URL of the pod that makes calls for the test, and gateway that of the converted Gateway.
	client, gateway string
}

func TestAnApplicationForIstioBehavesAlikeAfterItsConversion(t *testing.T) {
	f := openClustersWithIngress(t)
	f.loadProgram(t)
	converted := convertForTest(t, f)
	var applications []movedApplication
	for _, name := range []string{"us-west", "eu-central"} {
		c := f.cluster(name)
		c.useSmallGateways(t)
		c.plainSpace(t, "istio-system")
		applications = append(applications, movedApplication{space: c.injectedSpace(t, "moved")})
		kubectl := func(args ...string) {
			_, err := f.world.Kubectl(context.Background(), name, args...)
			must.OK(t, err)
		}
		kubectl("apply", "-n", "moved", "-f", "testdata/istio/application.yaml")
		t.Cleanup(func() { kubectl("delete", "--ignore-not-found", "-f", converted) })
		kubectl("apply", "-f", converted)
	}
	for _, a := range applications {
		for _, pod := range []string{"catalog-v1", "catalog-v2", "catalog-shadow", "stock-v1", "stock-broken"} {
			a.ready(pod)
		}
		a.client = "http://" + a.ready("client-v1").Status.PodIP + ":8080"
		a.gateway = "http://" + space{t, a.cluster, "istio-system"}.programmed("ingressgateway")
		for _, behavior := range []struct {
			name  string
			check func(movedApplication)
		}{
			{"test by header", movedApplication.testByHeader},
			{"canary by subsets", movedApplication.canary},
			{"mirror", movedApplication.mirror},
			{"retries", movedApplication.retries},
			{"fault", movedApplication.fault},
			{"outlier detection", movedApplication.outlierDetection},
			{"strict mTLS", movedApplication.strictMTLS},
			{"authorization by path", movedApplication.authorization},
			{"ingress", movedApplication.ingress},
		} {
			t.Run(a.name+"/"+behavior.name, func(t *testing.T) { behavior.check(movedApplication{a.in(t), a.client, a.gateway}) })
		}
	}
}

// openClustersWithIngress returns two clusters with sidecars and ingress. Only one of the shared federation's has ingress.
func openClustersWithIngress(t *testing.T) *federation {
	f := ownWorld(t, controlplane.Options{Clusters: []string{"us-west", "eu-central"}, LoadBalancers: true})
	must.OK(t, f.each(t.Context(), func(ctx context.Context, c *cluster) error {
		if err := c.installGatewayAPI(ctx, "standard"); err != nil {
			return err
		}
		install := []string{
			"install", "--context", c.context, "--region", c.name, "--replicas", "1",
			"--sidecars", "--sidecar-envoy-image", envoyImage, "--ingress", "--ingress-envoy-image", envoyImage,
		}
		if c == f.clusters[0] {
			install = append(install, "--trust-domain", trustDomain, "--recovery-key-file", f.dir+"/recovery.key")
		}
		if _, err := f.federator(ctx, install...); err != nil {
			return err
		}
		return c.startCaller(ctx)
	}))
	must.OK(t, f.join(t.Context(), f.clusters[1]))
	return f
}

// convertForTest returns the file of the result. It expects warnings of the fault's expiry, and of the policy on the gateway's paths.
func convertForTest(t *testing.T, f *federation) string {
	out, err := exec.CommandContext(t.Context(), f.binary, "convert", "istio", "-n", "moved", "-f", "testdata/istio").Output()
	exit, _ := errors.AsType[*exec.ExitError](err)
	if exit == nil || exit.ExitCode() != 3 {
		t.Fatalf("want the exit code 3, got %v", err)
	}
	remarks := string(exit.Stderr)
	warnings := []string{"the fault ends in an hour", "so it does not wait for identities"}
	for _, want := range warnings {
		if strings.Count(remarks, ": warning: ") != len(warnings) || !strings.Contains(remarks, want) {
			t.Errorf("want %d warnings, one with %q, got:\n%s", len(warnings), want, remarks)
		}
	}
	file := filepath.Join(t.TempDir(), "converted.yaml")
	must.OK(t, os.WriteFile(file, out, 0o600))
	return file
}

// call has the client send a request, which is written as "METHOD URL". It returns the status and the body.
func (a movedApplication) call(ctx context.Context, request string, header ...string) string {
	method, target, _ := strings.Cut(request, " ")
	answer, err := get(ctx, a.client+"/?"+url.Values{"method": {method}, "relay": {target}}.Encode(), header...)
	if err != nil {
		return err.Error()
	}
	return answer
}

// always waits until ten answers in a row begin with a text.
func (a movedApplication) always(want, request string, header ...string) {
	a.Helper()
	eventually(a.T, time.Minute, request+" to get "+want, func(ctx context.Context) error {
		for range 10 {
			if answer := a.call(ctx, request, header...); !strings.HasPrefix(answer, want) {
				return fmt.Errorf("found %q", answer)
			}
		}
		return nil
	})
}

func (a movedApplication) testByHeader() {
	a.always("200 v2", "GET http://catalog/", "X-Group", "testers")
	a.always("200 v2", "GET http://catalog/faulty", "X-Group", "testers") // the first match wins
}

func (a movedApplication) canary() {
	counts := map[string]int{}
	for range 400 {
		counts[a.call(a.Context(), "GET http://catalog/")]++
	}
	// The bounds are more than five standard deviations from 100.
	if canary := counts["200 v2"]; canary < 55 || canary > 150 || canary+counts["200 v1"] != 400 {
		a.Errorf("want a quarter for v2 and the rest for v1, got %v", counts)
	}
}

func (a movedApplication) mirror() {
	a.always("200 v1", "GET http://catalog/mirrored-too?id=copy") // Istio's prefix also matches inside a segment
	eventually(a.T, time.Minute, "the copies to arrive", func(ctx context.Context) error {
		var copies int
		answer := a.call(ctx, "GET http://catalog-shadow/?seen=copy")
		if _, err := fmt.Sscanf(answer, "200 %d", &copies); err != nil || copies < 10 {
			return fmt.Errorf("found %q", answer)
		}
		return nil
	})
}

func (a movedApplication) retries() {
	for request, want := range map[string]string{
		"GET http://catalog/retried?id=twice&fail=2":  "200 v1",
		"GET http://catalog/retried?id=thrice&fail=3": "503 v1",
		"GET http://catalog/mirrored?id=once&fail=1":  "503 v1", // by default Istio retries no status
	} {
		if got := a.call(a.Context(), request); got != want {
			a.Errorf("%s: got %q, want %q", request, got, want)
		}
	}
}

func (a movedApplication) fault() {
	began := time.Now()
	if got := a.call(a.Context(), "GET http://catalog/faulty"); !strings.HasPrefix(got, "502 ") || time.Since(began) < time.Second {
		a.Errorf("got %q after %s, want status 502 after a second", got, time.Since(began))
	}
}

func (a movedApplication) outlierDetection() {
	const request = "GET http://stock/items/1"
	counts := map[string]int{}
	eventually(a.T, time.Minute, "two answers of the broken pod", func(ctx context.Context) error {
		counts[a.call(ctx, request)]++
		if counts["500 broken"] < 2 {
			return fmt.Errorf("found %v", counts)
		}
		return nil
	})
	a.always("200 v1", request)
	for range 50 {
		if got := a.call(a.Context(), request); got != "200 v1" {
			a.Fatalf("got %q after the ejection", got)
		}
	}
	if got := a.call(a.Context(), "GET http://"+a.ready("stock-broken").Status.PodIP+":8080/items/1"); got != "500 broken" {
		a.Errorf("the ejected pod answers %q", got)
	}
}

func (a movedApplication) strictMTLS() {
	a.always("200 v", "GET http://catalog/")
	eventually(a.T, time.Minute, "plaintext to be refused", func(ctx context.Context) error {
		if answer, err := a.fetch(ctx, "http://catalog."+a.namespace); err == nil {
			return fmt.Errorf("found %q", answer)
		}
		return nil
	})
}

func (a movedApplication) authorization() {
	a.always("200 v1", "GET http://stock/items/1/parts")
	for _, request := range []string{"POST http://stock/items/1", "GET http://stock/items", "GET http://stock/public"} {
		a.always("403 ", request)
	}
}

func (a movedApplication) ingress() {
	answeredBy(a.T, a.gateway+"/catalogs", "v2")
	answeredBy(a.T, a.gateway+"/stock/public", "v1")
	for path, want := range map[string]string{"/stock/items/1": "status 403", "/stock": "status 404", "/": "status 404"} {
		if answer, err := get(a.Context(), a.gateway+path); !strings.HasPrefix(fmt.Sprint(err), want) {
			a.Errorf("%s: got %q, %v; want %s", path, answer, err, want)
		}
	}
	// A gateway does not obey the VirtualService of its backend, so it also reaches the subset that has no weight there.
	versions := map[string]bool{}
	eventually(a.T, time.Minute, "all versions to answer", func(ctx context.Context) error {
		if answer, err := get(ctx, a.gateway+"/all"); err == nil {
			versions[answer] = true
		}
		if len(versions) < 3 {
			return fmt.Errorf("found %v", slices.Sorted(maps.Keys(versions)))
		}
		return nil
	})
}
