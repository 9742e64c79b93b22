package objects

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/replica/builtin"
	"github.com/federator/federator/test/support/must"
)

func policyOf(name string) string { return document("ResolutionPolicy", name, "{ramp: 1s}") }

func TestPruneDeletesOnlyTheNamedKindsInTheNamespace(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(checkoutService+policyOf("default")+policyOf("shop/a")+policyOf("shop/b")+policyOf("shopping/c"), "apply -f -")
	files := policyOf("shop/a") + policyOf("shop/new")
	const flags = " -f - -n shop --prune policies"

	// A dry run and diff show the deletion, and make none.
	before := a.changeCount()
	a.succeeds(files, "apply --dry-run"+flags, "resolutionpolicy/shop/b deleted (dry run)")
	if out, err := a.run(policyOf("shop/a"), "diff"+flags); !errors.Is(err, ErrDiffers) || !strings.Contains(out, "-  name: b\n") {
		t.Errorf("expected diff to show the deletion, found %v and:\n%s", err, out)
	}

	want := "resolutionpolicy/shop/a unchanged\nresolutionpolicy/shop/new created\nresolutionpolicy/shop/b deleted\n"
	if out := withoutWarnings(a.succeeds(files, "apply"+flags)); !strings.HasPrefix(out, want+"to undo") || a.changeCount() != before+1 {
		t.Errorf("expected one change and:\n%s\nfound %d and:\n%s", want, a.changeCount()-before, out)
	}
	a.expectStored("staticservice/shop/checkout",
		"resolutionpolicy/default", "resolutionpolicy/shop/a", "resolutionpolicy/shop/new", "resolutionpolicy/shopping/c")

	a.succeeds(files, "apply -f - -A --prune policies")
	a.expectStored("staticservice/shop/checkout", "resolutionpolicy/shop/a", "resolutionpolicy/shop/new")
}

func withoutWarnings(out string) string {
	return regexp.MustCompile(`(?m)^  warning: .*\n`).ReplaceAllString(out, "")
}

func (a *agent) expectStored(want ...string) {
	a.t.Helper()
	if got := strings.Fields(a.succeeds(noStdin, "get all -o name")); !slices.Equal(got, want) {
		a.t.Errorf("expected the objects %q, found %q", want, got)
	}
}

// The region has the clusters west-1, which is the agent's, and west-2. A service of west-1 comes from its services file.
func TestPruneDeletesOnlyTheAppliedServicesOfOneCluster(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	other := a.server.Self
	other.Name, other.Cluster, other.DiskID, other.PublicKey = "b", "west-2", "other", []byte("other")
	fromFile := catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "west-1", Service: catalog.ServiceName{Namespace: "shop", Name: "file"}},
		Source: "file", Headless: true, CreatedAt: time.Now(),
	}
	for _, cmd := range []state.Command{
		&state.ClaimCluster{Region: "us-west", Cluster: "west-2"},
		&state.AdmitReplica{Replica: other},
		&state.PutSets{Cluster: "west-1", Source: "file", Upserts: []catalog.EndpointSet{fromFile}},
	} {
		must.Get(a.Propose(t.Context(), state.Meta{Actor: "test"}, cmd))
	}
	const both, kept = "services: [{name: shop/kept, headless: true}, {name: bank/old, headless: true}]",
		"services: [{name: shop/kept, headless: true}]"
	a.succeeds(both, "apply -f -")
	a.succeeds(both, "apply -f - --cluster west-2")

	a.fails(document("StaticService", "kept, cluster: west-2, namespace: shop", "{headless: true}"),
		"apply -f - -A --prune staticservices", "is in cluster west-2, but --prune would delete in cluster west-1")
	a.succeeds(kept, "apply -f - -A --prune staticservices", "staticservice/bank/old deleted in cluster west-1")
	var got []string
	a.node.Read(func(st *state.State) {
		for _, set := range st.Sets() {
			got = append(got, set.Cluster+" "+set.Service.String())
		}
	})
	slices.Sort(got)
	if want := []string{"west-1 shop/file", "west-1 shop/kept", "west-2 bank/old", "west-2 shop/kept"}; !slices.Equal(got, want) {
		t.Errorf("expected the services %q, found %q", want, got)
	}
}

func TestPruneRefusesAnUnclearScopeAndUnsafeDeletions(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	deny := document("ExportRule", "deny", `{services: ["*/*"], clusters: []}`)
	allow := document("ExportRule", "allow", `{services: ["shop/*"], clusters: [west-1]}`)
	a.succeeds(checkoutService+policyOf("shop/a")+deny+allow, "apply -f -")
	before := a.changeCount()
	for _, test := range []struct{ files, flags, want string }{
		{policyOf("shop/b"), "--prune policies", "requires either --namespace or --all-namespaces"},
		{policyOf("shop/b"), "--prune policies,staticservices -A", "the files have no StaticService"},
		{policyOf("default"), "--prune policies -n shop", "the files have no ResolutionPolicy in namespace shop"},
		{policyOf("shop/b"), "--prune all -A", "unknown kind"},
		{policyOf("shop/b"), "--prune policies -A -n shop", "exclude each other"},
		{policyOf("shop/b"), "--prune policies -A --skip-other-kinds", "exclude each other"},
		{policyOf("shop/b"), "--prune policies -A --dry-run --kubernetes all", "exclude each other"},
		{policyOf("shop/b"), "-A", "requires --prune"},
		{"services: []", "--prune staticservices -A", "the file has no object"},
		{deny, "--prune exportrules -n shop", "--namespace cannot limit"},
		{deny + policyOf("shop/b"), "--prune exportrules", "would refuse 1 export(s)"},
	} {
		a.fails(test.files, "apply -f - "+test.flags, test.want)
	}
	if a.changeCount() != before {
		t.Error("a refused command has changed something")
	}

	// The new rule takes over from the one that is deleted.
	a.succeeds(deny+strings.Replace(allow, "name: allow", "name: renamed", 1), "apply -f - --prune exportrules", "exportrule/allow deleted")
}

// An object that the command has not read would count as missing.
func TestPruneRefusesFilesThatMayBeIncomplete(t *testing.T) {
	a := newAgent(t, builtin.Kinds())
	a.succeeds(policyOf("shop/a")+policyOf("shop/b"), "apply -f -")
	dir := t.TempDir()
	write := func(name, content string) {
		must.OK(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	write("a.yaml", policyOf("shop/a"))
	write(".git/config", "")
	write("below/b.yaml", policyOf("shop/b"))
	command := "apply -n shop --prune policies -f " + dir
	a.fails(noStdin, command, "pass -R")
	a.succeeds(noStdin, command+" -R")

	write("below/b.yaml", "") // as after a generator has failed
	a.fails(noStdin, command+" -R", "b.yaml: the file has no object")
	a.expectStored("resolutionpolicy/shop/a", "resolutionpolicy/shop/b")
}
