//go:build e2e

package ingress

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/issuer"
	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/must"
)

// edgeRegion is a region of three agents, and two Envoys of the Gateway shop/public.
type edgeRegion struct {
	*fleet.Fleet
	// replica gets the commands.
	replica  *fleet.Replica
	gateways [2]client
	// addresses are those of the gateways.
	addresses [2]string
}

const edgeObjects = `
{apiVersion: federator.dev/v1alpha1, kind: StaticService, metadata: {namespace: shop, name: a},
 spec: {ports: [{name: http, port: PORT}], endpoints: [{address: 127.0.0.1}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {namespace: shop, name: public},
 spec: {gatewayClassName: federator, listeners: [{name: http, port: 8080, protocol: HTTP}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: api}
spec:
  parentRefs: [{name: public}]
  hostnames: [api.example.com]
  rules:
    - {name: health, matches: [{path: {value: /health}}], backendRefs: [{name: a, port: PORT}]}
    - {name: admin, matches: [{path: {value: /admin}}], backendRefs: [{name: a, port: PORT}]}
    - {backendRefs: [{name: a, port: PORT}]}
`

const apiURL = "http://api.example.com"

func newEdgeRegion(t *testing.T) *edgeRegion {
	if testing.Short() {
		t.Skip("starts many processes; run without -short")
	}
	r := &edgeRegion{Fleet: fleet.New(t, fleet.Program(t))}
	r.Grow(3, "west")
	r.replica = r.Replicas("west")[0]
	r.apply(t, strings.ReplaceAll(edgeObjects, "PORT", fmt.Sprint(newBackend(t, "a", nil).address.Port())))
	for i := range r.gateways {
		r.addresses[i] = ingresstest.StartPrinted(t, r.replica, "shop/public").At(8080)
		r.gateways[i] = newClient(t, r.addresses[i], nil)
	}
	r.await(t, "a", apiURL)
	return r
}

// run repeats a command until it succeeds.
func (r *edgeRegion) run(t *testing.T, args ...string) (output string) {
	t.Helper()
	await.Until(t, patience, fmt.Sprint(args), func() error {
		result := r.replica.CLI(args...)
		output = result.Out
		if result.Code != 0 {
			return errors.New(result.Err)
		}
		return nil
	})
	return output
}

func (r *edgeRegion) apply(t *testing.T, documents string) {
	t.Helper()
	r.run(t, "apply", "-f", r.Write("objects.yaml", documents))
}

func (r *edgeRegion) await(t *testing.T, want, line string, headers ...string) {
	t.Helper()
	for _, gateway := range r.gateways {
		gateway.awaitWith(t, want, line, headers...)
	}
}

// limit gives the route a limit for each value of the header x-run.
func (r *edgeRegion) limit(t *testing.T, requests int, unit string) {
	r.apply(t, fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {namespace: shop, name: limit},
  spec: {targetRefs: [{kind: HTTPRoute, name: api, sectionName: admin}], requestID: {header: x-limited},
    rateLimits: [{requests: %d, unit: %s, per: Header, header: x-run}]}}`, requests, unit))
	for _, gateway := range r.gateways {
		await.True(t, patience, "the limit", func() bool { return gateway.must(t, apiURL+"/admin").Header.Get("x-limited") != "" })
	}
}

// awaitAdmitted offers twice a limit to both gateways, until they admit it to within 5 %. On a busy machine requests
// can pass unchecked, so each attempt has a header that gives it a new count.
func (r *edgeRegion) awaitAdmitted(t *testing.T, limit int, url string, header func(attempt int) string) {
	t.Helper()
	attempt := 0
	await.Until(t, patience, fmt.Sprint("the gateways to admit ", limit, " requests"), func() error {
		attempt++
		var admitted, refused, sent atomic.Int64
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() {
				for sent.Add(1) <= 2*int64(limit) {
					switch a, err := r.gateways[i%2].send(url, header(attempt)); {
					case err != nil:
					case a.StatusCode == http.StatusOK:
						admitted.Add(1)
					case a.StatusCode == http.StatusTooManyRequests && a.Header.Get("Retry-After") != "":
						refused.Add(1)
					}
				}
			})
		}
		clients.Wait()
		t.Logf("with a limit of %d, the gateways admitted %d requests and refused %d", limit, admitted.Load(), refused.Load())
		if max(math.Abs(float64(admitted.Load())/float64(limit)-1), math.Abs(float64(refused.Load())/float64(limit)-1)) > 0.05 {
			return errors.New("they did not")
		}
		return nil
	})
}

// manualExample returns the example of docs/ingress that has a policy.
func manualExample(t *testing.T, policy string) string {
	pages := manual.Page(t, "../../docs/ingress/set-up.md") + manual.Page(t, "../../docs/ingress/edge-policies.md")
	for _, example := range regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(pages, -1) {
		if strings.Contains(example[1], "metadata: {name: "+policy+",") {
			return example[1]
		}
	}
	t.Fatal("the manual has no policy named " + policy)
	return ""
}

func TestEdgePoliciesInARegion(t *testing.T) {
	t.Parallel()
	r := newEdgeRegion(t)
	// A step that fails leaves its policies behind.
	_ = t.Run("the guide to JWT", r.jwtGuide) &&
		t.Run("the guide to API keys", r.apiKeysGuide) &&
		t.Run("the guide to a whole Gateway", r.gatewayGuide) &&
		t.Run("two gateways share a limit", r.sharedLimit)
}

func (r *edgeRegion) jwtGuide(t *testing.T) {
	login, ca := issuer.New("https://login.example.com"), ingresstest.NewAuthority(t)
	keys := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, login.JWKS()) }))
	keys.TLS = &tls.Config{Certificates: ca.IssueForGo("login", "localhost")}
	keys.StartTLS()
	defer keys.Close()
	local := fmt.Sprintf("caCertificates: %q\n          url: %s", ca.PEM, strings.Replace(keys.URL, "127.0.0.1", "localhost", 1))
	r.apply(t, strings.Replace(manualExample(t, "login"), "url: https://login.example.com", local, 1))
	user := "Authorization: Bearer " + login.Token(issuer.Claims{"aud": "shop", "sub": "ann"})
	r.await(t, "401", apiURL+"/orders")
	r.await(t, "a", apiURL+"/orders", user)
	equal(t, "the answer without a token", r.gateways[0].must(t, apiURL+"/orders").body, "Jwt is missing")
	equal(t, "the user", r.gateways[0].must(t, apiURL+"/orders", user, "X-Verified-User: bob").received.Header.Get("X-Verified-User"), "ann")

	r.apply(t, manualExample(t, "admins"))
	admin := issuer.Claims{"aud": "shop", "scope": "orders:write", "realm_access": issuer.Claims{"roles": []string{"admin"}}}
	r.await(t, "403", apiURL+"/admin", user)
	r.await(t, "a", apiURL+"/admin", "Authorization: Bearer "+login.Token(admin))
	r.await(t, "a", apiURL+"/health")
	r.gateways[0].expect(t, "401", apiURL+"/orders")

	for _, policy := range []string{"admins", "health", "login"} {
		r.run(t, "delete", "edgepolicy", "shop/"+policy)
	}
	r.await(t, "a", apiURL+"/admin")
}

func (r *edgeRegion) apiKeysGuide(t *testing.T) {
	const consumers, secret = 100, "-key-of-the-guide-"
	key := func(tier string, consumer int) string { return fmt.Sprint(tier, secret, consumer%consumers) }
	for _, tier := range []string{"free", "premium"} {
		var lines string
		for i := range consumers {
			lines += fmt.Sprintf("%s%d=%s\n", tier, i, key(tier, i))
		}
		r.Write(tier+".keys", lines)
	}
	// With an hour, the result does not depend on the speed of the machine. The region's limit must last for all attempts.
	r.apply(t, strings.NewReplacer("unit: Second", "unit: Hour", "10000", "1000000").Replace(manualExample(t, "keys")))
	r.await(t, "401", apiURL)
	seen := r.gateways[0].must(t, apiURL, "X-Api-Key: "+key("premium", 0)).received.Header
	equal(t, "the headers", seen.Get("X-Verified-Consumer")+" "+seen.Get("X-Verified-Tier")+seen.Get("X-Api-Key"), "premium0 premium")
	for tier, limit := range map[string]int{"free": 100, "premium": 500} {
		r.awaitAdmitted(t, limit, apiURL, func(attempt int) string { return "X-Api-Key: " + key(tier, attempt) })
	}

	shown := r.run(t, "get", "edgepolicy", "shop/keys", "-o", "yaml") + r.run(t, "xds", "config", "--for", "shop/public-gateway")
	if strings.Contains(shown, secret) || !strings.Contains(shown, "edge_identity") {
		t.Errorf("expected the policy without its keys, found %.2000s", shown)
	}
	must.OK(t, filepath.WalkDir(r.Dir, func(path string, entry fs.DirEntry, _ error) error {
		if entry.Type().IsRegular() && filepath.Ext(path) != ".keys" {
			if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(secret)) {
				t.Errorf("%s has a key", path)
			}
		}
		return nil
	}))
	r.run(t, "delete", "edgepolicy", "shop/keys")
	r.await(t, "a", apiURL)
}

func (r *edgeRegion) gatewayGuide(t *testing.T) {
	r.apply(t, manualExample(t, "baseline"))
	for _, gateway := range r.gateways {
		gateway.transport.CloseIdleConnections()
		fresh := client{gateway.transport.Clone()}
		fresh.transport.DisableKeepAlives = true // the listener changes
		fresh.awaitWith(t, "403", apiURL, "X-Forwarded-For: 198.51.100.1")
	}
	r.await(t, "a", apiURL, "X-Forwarded-For: 192.0.2.1")

	r.run(t, "delete", "edgepolicy", "shop/baseline")
	r.await(t, "a", apiURL, "X-Forwarded-For: 198.51.100.1")
}

func (r *edgeRegion) sharedLimit(t *testing.T) {
	const limit = 200
	before := map[*fleet.Replica]string{}
	for _, replica := range r.Replicas("west") {
		before[replica] = rateLimitCounters(t, replica)
	}
	r.limit(t, limit, "Hour")
	r.awaitAdmitted(t, limit, apiURL+"/admin", func(attempt int) string { return fmt.Sprint("X-Run: all ", attempt) })
	owner := slices.IndexFunc(r.Replicas("west"), func(replica *fleet.Replica) bool { return rateLimitCounters(t, replica) != before[replica] })
	r.Replicas("west")[owner].Kill()
	r.awaitAdmitted(t, limit, apiURL+"/admin", func(attempt int) string { return fmt.Sprint("X-Run: without the owner ", attempt) })
}

func rateLimitCounters(t *testing.T, replica *fleet.Replica) string {
	metrics := newClient(t, replica.HTTP, nil).must(t, "http://"+replica.HTTP+"/metrics").body
	return regexp.MustCompile(`\nfederator_ratelimit_counters .*`).FindString(metrics)
}

// edgePolicy returns a policy for an HTTPRoute. target has the fields of its reference.
func edgePolicy(name, target, settings string) string {
	const format = "\n---\n{apiVersion: federator.dev/v1alpha1, kind: EdgePolicy, metadata: {namespace: shop, name: %s}, " +
		"spec: {targetRefs: [{kind: HTTPRoute, %s}], %s}}\n"
	return fmt.Sprintf(format, name, target, settings)
}
