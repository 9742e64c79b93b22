package install

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
	mcsfake "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned/fake"

	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
)

// dnsWithRule returns the DNS facts of a cluster that has the forwarding rule.
func dnsWithRule(t *testing.T, f DNSFacts) DNSFacts {
	t.Helper()
	f.Service = addressesOf(&corev1.Service{Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.9"}}})
	change, err := PlanDNS(f, DefaultZone)
	if err != nil {
		t.Fatal(err)
	}
	if change.ConfigMap == customName {
		f.HasCustom = true
		f.Custom = map[string]string{change.Key: change.After}
	} else {
		f.Corefile = change.After
	}
	return f
}

// The DNS rule is removed after the region has been removed permanently. That is too late to discover a missing permission.
func TestUninstallChecksDNSPermissionsFirst(t *testing.T) {
	// A provider's Corefile imports the rule from the ConfigMap coredns-custom. Removing the last key deletes that ConfigMap,
	// and uninstall asks for that permission however many keys there are now.
	provider := DNSFacts{Corefile: plainCorefile + "import custom/*.server\n", Includes: "custom/*.server"}
	mixed := dnsWithRule(t, provider)
	mixed.Custom["mine.server"] = "example.org {\n errors\n}\n"
	for name, test := range map[string]struct {
		f    DNSFacts
		want []string // the verbs that uninstall needs on the ConfigMaps of kube-system
	}{
		"the zone is in the Corefile":       {dnsWithRule(t, DNSFacts{Corefile: plainCorefile}), []string{"get", "update"}},
		"it is in the provider's ConfigMap": {dnsWithRule(t, provider), []string{"get", "update", "delete"}},
		"that ConfigMap has other keys too": {mixed, []string{"get", "update", "delete"}},
		"the zone is not there":             {DNSFacts{Corefile: plainCorefile}, []string{"get"}},
		"an unsupported DNS server":         {DNSFacts{Missing: true, Other: "kube-dns"}, []string{"get"}},
		"unreadable":                        {DNSFacts{Problem: "forbidden"}, []string{"get"}},
	} {
		verbs := func(purposes ...Purpose) []string {
			var out []string
			for _, r := range needsWithDNS("federator-system", purposes, &test.f) {
				if r.Resource == "configmaps" && r.Namespace == metav1.NamespaceSystem {
					out = append(out, r.Verb)
				}
			}
			return out
		}
		if found := verbs(ToUninstall); !slices.Equal(found, test.want) {
			t.Errorf("%s: expected %q, found %q", name, test.want, found)
		}
		if found := verbs(ToAsk, ToJoin, ToInstall, ToUnlink); len(found) > 0 {
			t.Errorf("%s: expected the other commands to need no DNS permission, found %q", name, found)
		}
	}
}

// The test compares the listed permissions with the requests that the change really makes.
func TestDNSChangeNeedsExactlyTheListedPermissions(t *testing.T) {
	provider := DNSFacts{Corefile: plainCorefile + "import custom/*.server\n", Includes: "custom/*.server"}
	for name, f := range map[string]DNSFacts{"in the Corefile": {Corefile: plainCorefile}, "in the provider's ConfigMap": provider} {
		core := fake.NewClientset(&corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: dnsName, Namespace: metav1.NamespaceSystem},
			Data:       map[string]string{dnsKey: f.Corefile},
		})
		c := &laptop.Cluster{Context: "c", Namespace: laptop.DefaultNamespace, Core: core}
		withRule := dnsWithRule(t, f)
		f.Service = withRule.Service
		addition, err := PlanDNS(f, DefaultZone)
		if err != nil {
			t.Fatal(err)
		}
		removal, err := PlanNoDNS(withRule)
		if err != nil {
			t.Fatal(err)
		}
		for _, change := range []Change{addition, removal} {
			core.ClearActions()
			if err := ChangeDNS(t.Context(), c, change); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			used := []string{}
			listed := []string{}
			for _, a := range core.Actions() {
				if !slices.Contains(used, a.GetVerb()) {
					used = append(used, a.GetVerb())
				}
			}
			for _, r := range change.rights() {
				listed = append(listed, r.Verb)
			}
			for _, verb := range used {
				if !slices.Contains(listed, verb) {
					t.Errorf("%s: the change uses the verbs %q, but lists only %q", name, used, listed)
				}
			}
			if len(listed) > len(used)+1 { // removing a key needs either delete or update, and both are listed
				t.Errorf("%s: the change lists the verbs %q, but uses only %q", name, listed, used)
			}
		}
	}
}

// forbid lets a fake API server refuse as a real one does.
func forbid(f *clienttesting.Fake, verb, group, resource string) {
	f.PrependReactor(verb, resource, func(a clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(schema.GroupResource{Group: group, Resource: resource}, "x",
			errors.New(`User "vera" cannot `+verb+` resource "`+resource+`" in API group "`+group+`" in the namespace "`+a.GetNamespace()+`"`))
	})
}

// In each case the API server forbids one verb on one resource. The operation's error must name the missing permission (right),
// quote the API server, and give the kubectl command that checks the permission.
func TestPermissionErrorsNameCauseAndFix(t *testing.T) {
	const system = "configmaps -n kube-system"
	change := func(change Change) func(context.Context, *laptop.Cluster) error {
		return func(ctx context.Context, c *laptop.Cluster) error { return ChangeDNS(ctx, c, change) }
	}
	plan := func(ctx context.Context, c *laptop.Cluster) error {
		_, err := PlanDNS(LookDNS(ctx, c), DefaultZone)
		return err
	}
	planRemoval := func(ctx context.Context, c *laptop.Cluster) error {
		_, err := PlanNoDNS(LookDNS(ctx, c))
		return err
	}
	export := func(ctx context.Context, c *laptop.Cluster) error {
		_, err := Export(ctx, c, "z.local", "shop", "checkout", func(string) {})
		return err
	}
	unexport := func(ctx context.Context, c *laptop.Cluster) error {
		_, err := Unexport(ctx, c, "shop", "checkout", func(string) {})
		return err
	}
	exports := "serviceexports." + mcsv1beta1.GroupName + " -n shop"
	for name, test := range map[string]struct {
		verb, resource string
		do             func(context.Context, *laptop.Cluster) error
		right          string
	}{
		"dns install: read the Corefile": {verb: "get", resource: "configmaps", do: plan, right: "get " + system},
		"dns delete: read the Corefile":  {verb: "get", resource: "configmaps", do: planRemoval, right: "get " + system},
		"dns install: read the Service":  {verb: "get", resource: "services", do: plan, right: "get services -n fed"},
		"update the Corefile": {
			verb:     "update",
			resource: "configmaps",
			do:       change(Change{ConfigMap: dnsName, Key: dnsKey, Before: plainCorefile, After: "x"}),
			right:    "update " + system,
		},
		"read the Corefile before the update": {
			verb:     "get",
			resource: "configmaps",
			do:       change(Change{ConfigMap: dnsName, Key: dnsKey}),
			right:    "get " + system,
		},
		"create coredns-custom": {
			verb:     "create",
			resource: "configmaps",
			do:       change(Change{ConfigMap: customName, Key: customKey, Create: true}),
			right:    "create " + system,
		},
		"delete coredns-custom": {
			verb:     "delete",
			resource: "configmaps",
			do:       change(Change{ConfigMap: customName, Key: customKey, Delete: true}),
			right:    "delete " + system,
		},
		"export: read the Service": {verb: "get", resource: "services", do: export, right: "get services -n shop"},
		"export: create":           {verb: "create", resource: "serviceexports", do: export, right: "create " + exports},
		"export: read the status":  {verb: "get", resource: "serviceexports", do: export, right: "get " + exports},
		"unexport: delete":         {verb: "delete", resource: "serviceexports", do: unexport, right: "delete " + exports},
		"unexport: verify":         {verb: "get", resource: "serviceexports", do: unexport, right: "get " + exports},
	} {
		core := fake.NewClientset(
			&corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Name: dnsName, Namespace: metav1.NamespaceSystem},
				Data:       map[string]string{dnsKey: plainCorefile},
			},
			&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
				Name:      customName,
				Namespace: metav1.NamespaceSystem,
				Labels:    map[string]string{managedBy: "federator"},
			}},
			&corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: "checkout", Namespace: "shop"}},
		)
		mcs := mcsfake.NewSimpleClientset()
		if strings.HasPrefix(name, "unexport") {
			mcs = mcsfake.NewSimpleClientset(&mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Name: "checkout", Namespace: "shop"}})
		}
		if test.resource == "serviceexports" {
			forbid(&mcs.Fake, test.verb, mcsv1beta1.GroupName, test.resource)
		} else {
			forbid(&core.Fake, test.verb, "", test.resource)
		}
		err := test.do(t.Context(), &laptop.Cluster{Context: "west", Namespace: "fed", Core: core, MCS: mcs})
		for _, want := range []string{
			"expected to be allowed to " + test.right + ", found",
			`User "vera" cannot ` + test.verb,
			"kubectl --context west auth can-i " + test.right,
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: expected %q, found %v", name, want, err)
			}
		}
	}

	// A quota also responds with 403 Forbidden.
	quota := apierrors.NewForbidden(corev1.Resource("configmaps"), "x", errors.New("exceeded quota"))
	if found := explainDenial(installed.Target{}, quota, Right{}); found != error(quota) {
		t.Errorf("a quota error must not be reported as a missing permission, found %v", found)
	}
}
