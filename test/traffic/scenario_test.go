//go:build e2e

package traffic

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

// patience is how long a test waits for any condition on a busy machine.
const patience = xdsserver.Patience

// servicePort is the port of every service and every server. Its name is http.
const servicePort = 8080

// scenario is one test's share of the federation. Its methods end the test if they fail.
//
// In every command line argument and YAML document, $NS stands for the scenario's namespace.
type scenario struct {
	*testing.T
	namespace  string
	federation *fleet.Fleet
	local      *fleet.Fleet // has the scenario's addresses, files and processes
	// editBootstrap, if set, changes every xDS bootstrap.
	editBootstrap func(string) string
}

var scenarios, nodes atomic.Int32

// newScenario runs the test in parallel with others.
func newScenario(t *testing.T) *scenario {
	t.Parallel()
	return newExclusiveScenario(t)
}

// newExclusiveScenario is for a test that affects all namespaces, such as an evacuation. No other
// test runs at the same time. The test must undo its changes.
func newExclusiveScenario(t *testing.T) *scenario {
	if testing.Short() {
		t.Skip("starts many processes; run without -short")
	}
	f := sharedFederation()
	s := &scenario{T: t, namespace: fmt.Sprint("ns", scenarios.Add(1)), federation: f, local: fleet.New(t, f.Binary())}
	t.Cleanup(func() {
		for _, r := range f.Replicas("") {
			if t.Failed() {
				t.Logf("the end of the log of %s:\n%s", r, r.Log(5))
			}
		}
	})
	return s
}

func (s *scenario) expand(text string) string { return strings.ReplaceAll(text, "$NS", s.namespace) }

func (s *scenario) replica(region string) *fleet.Replica { return s.federation.Replicas(region)[0] }

// try runs a command once in a region, with text on its standard input. It may fail.
func (s *scenario) try(region, input string, args ...string) fleet.Result {
	var expanded []string
	for _, arg := range args {
		expanded = append(expanded, s.expand(arg))
	}
	return s.local.Pipe(s.expand(input), append(expanded, "--socket", s.replica(region).Sock)...)
}

// run repeats a command until it succeeds. It may depend on a write that has not reached the region yet.
func (s *scenario) run(region string, args ...string) fleet.Result {
	s.Helper()
	return s.awaitOutput(region, "", args...)
}

// runDespiteFindings is like run, but also accepts the exit code 3, as [fleet.Result.Done] does.
func (s *scenario) runDespiteFindings(region string, args ...string) (result fleet.Result) {
	s.Helper()
	await.Until(s, patience, fmt.Sprintf("%q to run in %s", args, region), func() error {
		if result = s.try(region, "", args...); result.Code == 3 {
			return nil
		}
		return result.Failure()
	})
	return result
}

// awaitOutput repeats a command until it succeeds and its output matches a regular expression.
func (s *scenario) awaitOutput(region, pattern string, args ...string) (result fleet.Result) {
	s.Helper()
	want := regexp.MustCompile(s.expand(pattern))
	await.Until(s, patience, fmt.Sprintf("%q in %s to print %q", args, region, want), func() error {
		if result = s.try(region, "", args...); result.Code == 0 && !want.MatchString(result.Out) {
			return fmt.Errorf("found\n%s", result.Out)
		}
		return result.Failure()
	})
	return result
}

// apply runs "federator apply" in a region until it succeeds. An invalid document fails at once.
func (s *scenario) apply(region, yaml string, flags ...string) (result fleet.Result) {
	s.Helper()
	await.Until(s, patience, "apply to succeed in "+region, func() error {
		if result = s.try(region, yaml, append([]string{"apply", "-f", "-"}, flags...)...); result.Code != 0 {
			must.OK(s, s.local.Pipe(s.expand(yaml), "validate", "-f", "-").Failure())
		}
		return result.Failure()
	})
	return result
}

// export makes servers the endpoints of the service $NS/NAME in a region, without a health check.
// The service has the identities of its servers.
func (s *scenario) export(region, name string, servers ...*echoServer) {
	s.Helper()
	s.apply(region, serviceYAML(name, "", servers...))
}

// exportWithCheck also checks the servers five times a second; see [echoServer.setHealthy].
func (s *scenario) exportWithCheck(region, name string, servers ...*echoServer) {
	s.Helper()
	s.apply(region, serviceYAML(name, healthCheck, servers...))
}

// rareCheck replaces the default health check, so that only the calls show a failure that follows its first result.
const rareCheck = "check: {tcp: {}, interval: 5m}"

const healthCheck = "check: {http: {path: " + healthPath + "}, interval: 200ms, timeout: 2s, healthyThreshold: 1, unhealthyThreshold: 1}"

// serviceYAML returns a StaticService that can be joined with other documents. more is another
// field of its spec, or empty.
func serviceYAML(name, more string, servers ...*echoServer) string {
	var endpoints, identities []string
	seen := map[string]bool{"": true}
	for _, server := range servers {
		endpoints = append(endpoints, "{address: "+server.ip+"}")
		if !seen[server.identity] {
			seen[server.identity], identities = true, append(identities, server.identity)
		}
	}
	return fmt.Sprintf(`
---
apiVersion: federator.dev/v1alpha1
kind: StaticService
metadata: {name: %s, namespace: $NS}
spec:
  ports: [{name: http, port: %d}]
  endpoints: [%s]
  identities: [%s]
  %s
`, name, servicePort, strings.Join(endpoints, ", "), strings.Join(identities, ", "), more)
}

// routeYAML returns an HTTPRoute or GRPCRoute that has the name of its parent service, and can be
// joined with other documents. rules is a YAML list whose items start in the first column.
func routeYAML(kind, parent, rules string) string {
	return fmt.Sprintf(`
---
apiVersion: gateway.networking.k8s.io/v1
kind: %s
metadata: {name: %s, namespace: $NS}
spec:
  parentRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: %[2]s}]
  rules:
    %s
`, kind, parent, strings.ReplaceAll(strings.TrimSpace(rules), "\n", "\n    "))
}

// identity returns NAMESPACE/ACCOUNT. An account without a namespace is in that of the scenario.
func (s *scenario) identity(account string) string {
	if strings.Contains(account, "/") {
		return s.expand(account)
	}
	return s.namespace + "/" + account
}

// svid returns a directory with a new certificate of an account.
func (s *scenario) svid(region, account string) string {
	s.Helper()
	dir := s.TempDir()
	s.run(region, "svid", "issue", s.identity(account), "--out", dir)
	return dir
}

// bootstrap returns the xDS bootstrap of a new workload in a region, and its node name.
func (s *scenario) bootstrap(region, account string, flags ...string) (text, node string) {
	s.Helper()
	node = fmt.Sprintf("%s-%d", s.namespace, nodes.Add(1))
	text = s.run(region, append([]string{"xds", "bootstrap", "--svid", s.svid(region, account), "--node", node}, flags...)...).Out
	if s.editBootstrap != nil {
		text = s.editBootstrap(text)
	}
	return text, node
}

// host returns NAME.NAMESPACE. A name that already has a dot is kept.
func (s *scenario) host(service string) string {
	if strings.Contains(service, ".") {
		return s.expand(service)
	}
	return service + "." + s.namespace
}
