//go:build e2e && linux

package clusters

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// policyNamespace has a server and a caller with sidecars in each of two clusters.
const policyNamespace = "policies"

// kubectlPolicy is one kind of policy in two versions. Only the tight one refuses a certain call.
type kubectlPolicy struct {
	kind, name   string
	loose, tight string
	// call names one of policySite.calls, and service is what a preview calls its destination.
	call, service string
	// addsUp is true if the other cluster's loose version keeps allowing the call.
	addsUp bool
}

// policySite is one of two clusters that get the same policies with kubectl.
type policySite struct {
	setup
	// calls are "mesh" and "plaintext" to the Service web, and "external" to a server outside.
	calls map[string]func(context.Context) error
}

// TestPoliciesThatKubectlWrites creates, tightens, loosens and deletes each kind of policy in one of two clusters that both have
// it. The preview, the status, explain and check must agree with real calls.
func TestPoliciesThatKubectlWrites(t *testing.T) {
	suite.Full.Require(t)
	f := needWorld(t)
	west, central := newPolicySite(t, f, f.cluster("us-west")), newPolicySite(t, f, f.cluster("eu-central"))
	const (
		only = "exceptNamespaces: [default, kube-system], "
		web  = policyNamespace + "/web"
	)
	for _, p := range []kubectlPolicy{
		{
			kind: "AccessPolicy", name: "web", call: "mesh", service: web + "(local)",
			loose: "{allow: [{callers: [policies/default, other/job]}]}",
			tight: "{allow: [{callers: [other/job]}]}",
		},
		{
			kind: "EgressPolicy", name: "exit", call: "external", service: policyNamespace + "/partner(external)",
			loose: "{allow: [{externalServices: [partner]}]}",
			tight: "{defaultDeny: true}",
		},
		{
			kind: "NamespacePolicy", name: "mtls", call: "plaintext", service: web + ":80",
			loose: "{mtls: {mode: Strict, exempt: [{service: web}]}}",
			tight: "{mtls: {mode: Strict}}",
		},
		{
			kind: "FederationPolicy", name: "mtls", call: "plaintext", service: web + ":80",
			loose: "{" + only + "mtls: {mode: Strict, exempt: [{service: policies/web}]}}",
			tight: "{" + only + "mtls: {mode: Strict}}",
		},
		{
			kind: "FederationPolicy", name: "access", call: "mesh", service: web + "(local)", addsUp: true,
			loose: "{" + only + "access: {allow: [{callers: [policies/default, other/job]}]}}",
			tight: "{" + only + "access: {allow: [{callers: [other/job]}]}}",
		},
		{
			kind: "MTLSPolicy", name: "web", call: "mesh", service: web + "(local)",
			loose: "{callers: [policies/default, other/job]}",
			tight: "{callers: [other/job]}",
		},
	} {
		t.Run(p.kind+" "+p.name, func(t *testing.T) { p.exercise(west.in(t), central.in(t)) })
	}
	t.Run("a final default overrules an allow rule", func(t *testing.T) { overruleAnAllowRule(west.in(t)) })
	t.Run("an admin deletes the policy of a cluster", func(t *testing.T) { deleteACopy(west.in(t), central.in(t)) })
}

func (p kubectlPolicy) exercise(west, central policySite) {
	defer west.remove(p)
	defer central.remove(p)
	west.awaitCall(p.call, true)
	west.awaitPreview(p, true, "apply", p.tight, "--kubernetes", west.name) // the calls have been reported

	west.Log("create")
	west.requirePreview(p, false, "apply", p.loose, "--kubernetes", west.name)
	west.write(p, p.loose)
	central.write(p, p.loose)
	west.awaitCall(p.call, true)
	west.requirePreview(p, false, "delete", p.loose, "--kubernetes", west.name)

	west.Log("tighten")
	west.requirePreview(p, true, "apply", p.tight, "--force") // as for a file in Git, which all clusters get
	west.requirePreview(p, !p.addsUp, "apply", p.tight, "--kubernetes", west.name)
	west.write(p, p.tight)
	west.awaitCall(p.call, p.addsUp)
	if p.kind == "FederationPolicy" {
		west.awaitStatus(p, "differs from federationpolicy/"+p.name+" in cluster "+central.name)
		central.awaitStatus(p, "differs from federationpolicy/"+p.name+" in cluster "+west.name)
		west.expect("default-ineffective", "check", "-o", "json")
	} else {
		central.awaitCall(p.call, true)
	}
	if p.addsUp {
		west.Log("delete the version that allows the call")
		west.requirePreview(p, true, "delete", p.loose, "--kubernetes", central.name)
		central.remove(p)
		west.awaitCall(p.call, false)
		central.write(p, p.loose)
	}

	west.Log("loosen")
	west.write(p, p.loose)
	west.awaitCall(p.call, true)
	west.awaitOutput("default-ineffective", false, "check", "-o", "json")

	west.Log("delete")
	west.remove(p)
	west.awaitCall(p.call, true)
}

func overruleAnAllowRule(west policySite) {
	final := kubectlPolicy{kind: "FederationPolicy", name: "final"}
	own := kubectlPolicy{kind: "AccessPolicy", name: "web"}
	defer west.remove(final)
	defer west.remove(own)
	west.write(own, "{allow: [{callers: [policies/default]}]}")
	west.write(final, "{final: true, exceptNamespaces: [default, kube-system], access: {allow: [{callers: [other/job]}]}}")
	west.awaitCall("mesh", false)
	west.awaitStatus(own, "allow[0] has no effect for the caller policies/default")
	west.awaitOutput("allow[0] has no effect", true, "check")
}

// deleteACopy does what an admin would do if the cluster were down. It is not, so it submits the policy again.
func deleteACopy(west, central policySite) {
	p := kubectlPolicy{kind: "FederationPolicy", name: "stranded"}
	defer central.remove(p)
	central.write(p, "{exceptNamespaces: [default, kube-system], access: {defaultDeny: true}}")
	west.awaitCall("mesh", false)
	west.awaitOutput("--kubernetes "+central.name, true, "delete", "federationpolicy", p.name)
	west.expect("federationpolicy/stranded deleted in cluster "+central.name, "delete", "federationpolicy", p.name, "--kubernetes", central.name)
	west.awaitOutput(p.name, true, "get", "federationpolicies")
}

func newPolicySite(t *testing.T, f *federation, c *cluster) policySite {
	const pod = "{apiVersion: v1, kind: Pod, metadata: {name: %s, labels: {app: %[1]s}}, spec: {hostNetwork: %t, " +
		"containers: [{name: app, image: %q, imagePullPolicy: Never, args: [serve]}]}}"
	outside := c.plainSpace(t, policyNamespace+"-outside")
	outside.apply(pod, "partner", true, controlplane.WorkloadImage)
	outside.apply(pod, "plain", false, controlplane.WorkloadImage)
	s := policySite{setup: setup{c.injectedSpace(t, policyNamespace), f}}
	s.apply(pod, "web", false, controlplane.WorkloadImage)
	// The test's own requests to the caller are plaintext, and must not be subject to the policies.
	uncaptured := fmt.Sprintf(`annotations: {federator.dev/exclude-inbound-ports: "%d"}, labels:`, controlplane.WorkloadPort)
	s.apply(strings.Replace(pod, "labels:", uncaptured, 1), "caller", false, controlplane.WorkloadImage)
	s.apply("{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: %d}]}}",
		controlplane.WorkloadPort)
	partner, plain := outside.ready("partner").Status.PodIP, outside.ready("plain").Status.PodIP
	s.apply("{apiVersion: federator.dev/v1alpha1, kind: ExternalService, metadata: {name: partner}, "+
		"spec: {hosts: [partner.example], networks: [%q], ports: [{port: %d, protocol: TCP}]}}", partner, controlplane.WorkloadPort)
	web, caller := s.ready("web").Status.PodIP, s.ready("caller").Status.PodIP
	get := func(from, url string) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := c.real.Fetch(ctx, from, url)
			return err
		}
	}
	s.calls = map[string]func(context.Context) error{
		"mesh":      get(caller, "http://web."+policyNamespace),
		"plaintext": get(plain, fmt.Sprintf("http://%s:%d/", web, controlplane.WorkloadPort)),
		"external":  get(caller, fmt.Sprintf("http://%s:%d/", partner, controlplane.WorkloadPort)),
	}
	var calling sync.WaitGroup
	t.Cleanup(calling.Wait)
	for _, call := range s.calls {
		calling.Go(func() {
			for wait.For(t.Context(), 500*time.Millisecond) {
				_ = call(t.Context()) // the previews need recent calls
			}
		})
	}
	return s
}

func (s policySite) in(t *testing.T) policySite {
	s.space = s.space.in(t)
	return s
}

// file returns the path of a version of a policy.
func (s policySite) file(p kubectlPolicy, spec string) string {
	metadata := "name: " + p.name
	if p.kind != "FederationPolicy" {
		metadata += ", namespace: " + policyNamespace
	}
	path := filepath.Join(s.TempDir(), "policy.yaml")
	must.OK(s.T, os.WriteFile(path, fmt.Appendf(nil, "apiVersion: federator.dev/v1alpha1\nkind: %s\nmetadata: {%s}\nspec: %s\n", p.kind, metadata, spec), 0o600))
	return path
}

// write applies a policy with kubectl, and waits until its status says that this version is accepted.
func (s policySite) write(p kubectlPolicy, spec string) {
	s.Helper()
	s.kubectl("apply", "-f", s.file(p, spec))
	s.kubectl("-n", policyNamespace, "wait", p.kind+"/"+p.name, "--for", "condition=Accepted", "--timeout", "1m")
}

func (s policySite) remove(p kubectlPolicy) {
	s.kubectl("-n", policyNamespace, "delete", p.kind, p.name, "--ignore-not-found")
	if p.kind == "FederationPolicy" || p.kind == "NamespacePolicy" {
		s.awaitOutput(`"cluster": "`+s.name, false, "get", p.kind, "-o", "json")
	}
}

func (s policySite) awaitStatus(p kubectlPolicy, text string) {
	s.Helper()
	eventually(s.T, time.Minute, "the status to say "+text, func(context.Context) error {
		if status := s.kubectl("-n", policyNamespace, "get", p.kind, p.name, "-o", "jsonpath={.status}"); !strings.Contains(status, text) {
			return errors.New(status)
		}
		return nil
	})
}

// awaitOutput waits until the output of a command, which may fail, has a text or lacks it.
func (s policySite) awaitOutput(text string, present bool, args ...string) {
	s.Helper()
	eventually(s.T, time.Minute, fmt.Sprintf("%q in the output of %v to be %t", text, args, present), func(ctx context.Context) error {
		if out, _ := s.run(ctx, args...); strings.Contains(out, text) != present {
			return errors.New(out)
		}
		return nil
	})
}

// awaitCall waits until a call steadily succeeds or fails, and explain says the same.
func (s policySite) awaitCall(name string, succeeds bool) {
	s.Helper()
	eventually(s.T, time.Minute, fmt.Sprintf("the %s call in %s to succeed: %t", name, s.name, succeeds), func(ctx context.Context) error {
		for range 10 {
			if err := s.calls[name](ctx); (err == nil) != succeeds {
				return errors.Join(err, errors.New("a call had the other outcome"))
			}
		}
		return nil
	})
	destination := map[string]string{"mesh": "web." + policyNamespace + ":80", "external": fmt.Sprint("partner.example:", controlplane.WorkloadPort)}
	if to, explained := destination[name]; explained {
		s.awaitOutput("denied", !succeeds, "explain", policyNamespace+"/caller", to)
	}
}

// previewLists reports whether a dry run lists the policy's call in this cluster.
func (s policySite) previewLists(ctx context.Context, p kubectlPolicy, command, spec string, flags ...string) (bool, string) {
	s.Helper()
	out, err := s.run(ctx, append([]string{command, "--dry-run", "-o", "json", "-f", s.file(p, spec)}, flags...)...)
	type call struct{ Region, Service string }
	var report struct{ Preview struct{ Calls []call } }
	if err = errors.Join(err, json.Unmarshal([]byte(out), &report)); err != nil {
		s.Fatalf("%s --dry-run %v: %v: %s", command, flags, err, out)
	}
	return slices.Contains(report.Preview.Calls, call{s.name, p.service}), out
}

func (s policySite) requirePreview(p kubectlPolicy, listed bool, command, spec string, flags ...string) {
	s.Helper()
	if found, out := s.previewLists(s.Context(), p, command, spec, flags...); found != listed {
		s.Errorf("%s --dry-run %v of %s: the call is listed: %t, want %t:\n%s", command, flags, spec, found, listed, out)
	}
}

func (s policySite) awaitPreview(p kubectlPolicy, listed bool, command, spec string, flags ...string) {
	s.Helper()
	eventually(s.T, time.Minute, "the preview to list the call", func(ctx context.Context) error {
		if found, out := s.previewLists(ctx, p, command, spec, flags...); found != listed {
			return errors.New(out)
		}
		return nil
	})
}
