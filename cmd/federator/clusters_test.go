package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kube/laptop"

	"github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/cli"
)

// kubeconfig writes a kubeconfig with the contexts us-west and EU. Their API server, 127.0.0.1:1, is unreachable.
func kubeconfig(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := `{apiVersion: v1, kind: Config, current-context: us-west, users: [{name: u, user: {token: very-secret}}],
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}],
contexts: [{name: us-west, context: {cluster: c, user: u}}, {name: EU, context: {cluster: c, user: u}}]}`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Missing or conflicting flags are usage errors. A valid command line gets as far as the API server of the contexts us-west and
// EU, 127.0.0.1:1, which is unreachable. No output may reveal the kubeconfig's token, "very-secret".
func TestClusterAndMachineFlagValidation(t *testing.T) {
	config := kubeconfig(t)
	for _, test := range []struct {
		command string
		code    int
		want    string
	}{
		{"join x --context us-west --to EU", exitUsage, "expected one of the two"},
		{"join --context us-west", exitUsage, "--to is missing"},
		{"join x --to EU", exitUsage, "--to is for joining a Kubernetes cluster: --context is missing"},
		{"join --context us-west --context EU --to us-west", exitUsage, "expected one --context, found 2"},
		{"join --context us-west --to EU --data-dir x", exitUsage, "--data-dir is for a replica on this machine"},
		{"join --context us-west --to EU --image x", exitUsage, "--install is missing"},
		{"join --context us-west --to mars", exitUsage, `no context "mars"; it has EU, us-west`},
		{"join --context EU --to us-west --install", exitUsage, `the context's name "EU" is not a valid region name`},
		// Each of the two unreachable clusters is one problem.
		{"join --context us-west --to EU --install", exitFailed, "found 2 blocking problem(s); nothing was changed"},
		{"init --context us-west", exitUsage, "federator init works on this machine"},
		{"region recover --context us-west", exitFailed, "127.0.0.1:1"},
		{"region recover --context us-west --force", exitUsage, "cannot be used with --context"},
		{"status --context us-west --address x:1", exitUsage, "three ways to reach an agent"},
		{"status --context us-west --context EU", exitUsage, "only check, export and names accept several"},
		{"status", exitUsage, "--kubeconfig needs --context"},
		{"status --context us-west", exitUnreachable, "127.0.0.1:1"},
		{"check --context us-west --context EU", exitProblems, ""},
		{"install", exitUsage, "--kubeconfig needs --context"},
		{"install --context us-west --trust-domain a.example", exitUsage, "--recovery-key-file FILE"},
		{"install --context us-west --recovery-key-file f", exitUsage, "--trust-domain is missing"},
		{"install --context us-west --expose somehow", exitUsage, "loadbalancer"},
		{"install --context us-west --trust-domain Acme_Corp --recovery-key-file f", exitUsage, "--trust-domain: "},
		{"install --context us-west --trust-domain acme.example --recovery-recipient age1", exitUsage, "--recovery-recipient: "},
		{
			"install --context us-west --replicas 0",
			exitUsage,
			"kubectl --context us-west -n federator-system scale statefulset federator --replicas=0",
		},
		{"install --context us-west", exitFailed, "(api-unreachable)"},
		{"unlink --from us-west", exitUsage, "--kubeconfig needs --context"},
		{"unlink --region eu-central --from us-west", exitFailed, "(api-unreachable)"},
		{"unlink --region eu-central", exitUsage, "--from is missing"},
		{"unlink --context us-west", exitUsage, "--from is missing"},
		{"unlink --context us-west --from EU", exitFailed, "if the cluster no longer exists: federator unlink --region REGION"},
		{"unlink --context us-west --region us-west --from EU", exitFailed, "federator unlink --region us-west --from EU"},
		{"export checkout --context us-west", exitUsage, "--namespace is missing"},
		{"export checkout -n shop --context us-west", exitFailed, "127.0.0.1:1"},
		{"dns install --context us-west", exitFailed, "the cluster's DNS cannot be looked at"},
		{"dns remove --context us-west", exitFailed, "the cluster's DNS cannot be looked at"},
		{"dial-stdio --context us-west", exitUsage, "works on this machine"},
	} {
		out, errOut, code := runCLI(t, noStdin, append(strings.Fields(test.command), "--kubeconfig", config)...)
		if code != test.code || !strings.Contains(errOut, test.want) {
			t.Errorf("%s: expected %d, %q, found %d, %q", test.command, test.code, test.want, code, errOut)
		}
		if strings.Contains(out+errOut, "very-secret") {
			t.Errorf("%s: the output contains a secret: %s%s", test.command, out, errOut)
		}
	}
	// These cases run without --kubeconfig.
	for want, args := range map[string][]string{
		"--context is missing: the cluster to install in":    {"install"},
		"--context is missing: the cluster that leaves":      {"unlink", "--from", "us-west"},
		"--context is missing: the cluster whose DNS":        {"dns", "install"},
		"--context is missing: the cluster that the Service": {"export", "x", "-n", "y"},
	} {
		if _, errOut, code := runCLI(t, noStdin, args...); code != exitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%v: expected %q, found %d, %q", args, want, code, errOut)
		}
	}
}

func TestDialStdioReportsMissingAgent(t *testing.T) {
	_, errOut, code := runCLI(t, noStdin, "dial-stdio", "--socket", filepath.Join(t.TempDir(), "s"))
	if code != exitUnreachable || !strings.Contains(errOut, "no agent answers on socket") {
		t.Errorf("got exit code %d and %q, want the agent to be reported as unreachable", code, errOut)
	}
}

// emptyEnv is an environment without variables.
func emptyEnv(string) string { return "" }

// AddContext adds the context to a problem's subject and command, unless they already name it.
func TestProblemNamesItsCluster(t *testing.T) {
	withoutContext := &pb.Problem{Subject: "region us-west", Action: "kubectl -n fed scale statefulset federator --replicas=3"}
	withContext := &pb.Problem{Subject: "context west", Action: "kubectl --context west -n fed describe pod federator-0"}
	a := newApp(emptyEnv, cli.Stdio{})
	root := a.root()
	agent.AddContext(root, "west", a.Connection.Namespace, withoutContext)
	agent.AddContext(root, "west", a.Connection.Namespace, withContext)
	if withoutContext.GetSubject() != "context west: region us-west" ||
		withoutContext.GetAction() != "kubectl --context west -n fed scale statefulset federator --replicas=3" {
		t.Errorf("expected the context to be added, found %v", withoutContext)
	}
	if withContext.GetSubject() != "context west" || withContext.GetAction() != "kubectl --context west -n fed describe pod federator-0" {
		t.Errorf("expected no change, found %v", withContext)
	}
}

// A problem that was found in the context west suggests commands, which without --context would run against the local agent.
// AddContext inserts the flags that select the cluster. $FLAGS marks where they are expected.
func TestSuggestedCommandsGetTheContextFlag(t *testing.T) {
	for _, test := range []struct{ action, want string }{
		{
			action: "if it is gone permanently: federator region remove eu-central",
			want:   "if it is gone permanently: federator region remove $FLAGS eu-central",
		},
		{
			action: "look at it: federator endpoints shop/checkout --region west",
			want:   "look at it: federator endpoints $FLAGS shop/checkout --region west",
		},
		{
			action: "to end it now: federator evacuate us-west --stop",
			want:   "to end it now: federator evacuate $FLAGS us-west --stop",
		},
		{
			action: "open it: federator drill gate open night --for 1h",
			want:   "open it: federator drill gate open $FLAGS night --for 1h",
		},
		{
			action: "federator drill schedule list; or suspend it",
			want:   "federator drill schedule list $FLAGS; or suspend it",
		},
		{
			action: "is the region a member? See federator status; the authority",
			want:   "is the region a member? See federator status $FLAGS; the authority",
		},
		{
			action: "federator leave, and join again",
			want:   "federator leave $FLAGS, and join again",
		},
		{
			action: "federator unlink --from CLUSTER --uninstall, then federator join --to CLUSTER --install",
			want:   "federator unlink $FLAGS --from CLUSTER --uninstall, then federator join $FLAGS --to CLUSTER --install",
		},
		{
			action: "kubectl -n fed scale statefulset federator --replicas=3; behind load balancers federator install --replicas 3",
			want: "kubectl --context west -n fed scale statefulset federator --replicas=3; " +
				"behind load balancers federator install $FLAGS --replicas 3",
		},
		{
			action: "see who with kubectl get --show-managed-fields",
			want:   "see who with kubectl --context west get --show-managed-fields",
		},
		// This command works only on the local machine, so it is unchanged.
		{
			action: "run federator agent on the one with the newest state",
			want:   "run federator agent on the one with the newest state",
		},
		// The flags replace the placeholder --context CLUSTER.
		{
			action: "apply them (federator install --context CLUSTER), then federator join --context CLUSTER --to OTHER",
			want:   "apply them (federator install $FLAGS), then federator join $FLAGS --to OTHER",
		},
		// These are unchanged: they are local commands, are not commands, or already have a context.
		{
			action: "apply the manifests of this release (federator manifests)",
			want:   "apply the manifests of this release (federator manifests)",
		},
		{
			action: "see to what the service account of federator may do",
			want:   "see to what the service account of federator may do",
		},
		{
			action: "see federator drill, which has more of them",
			want:   "see federator drill, which has more of them",
		},
		{
			action: "federator dns install --context west; kubectl --context west -n fed get",
			want:   "federator dns install --context west; kubectl --context west -n fed get",
		},
	} {
		for namespace, flags := range map[string]string{
			laptop.DefaultNamespace: "--context west",
			"fed":                   "--context west --federator-namespace fed",
		} {
			a := newApp(emptyEnv, cli.Stdio{})
			p := &pb.Problem{Action: test.action}
			root := a.root()
			a.Connection.Namespace = namespace
			agent.AddContext(root, "west", a.Connection.Namespace, p)
			if want := strings.ReplaceAll(test.want, "$FLAGS", flags); p.GetAction() != want {
				t.Errorf("expected %q, found %q", want, p.GetAction())
			}
		}
	}
}

// Without --install, join must refuse the flags of an installation, and not ignore them.
func TestJoinRefusesEgressFlagsWithoutInstall(t *testing.T) {
	config := kubeconfig(t)
	for _, flag := range []string{"--egress-gateway", "--egress-replicas=1", "--egress-node-selector=a=b", "--egress-envoy-image=x"} {
		_, errOut, code := runCLI(t, noStdin, "join", "--kubeconfig", config, "--context", "us-west", "--to", "EU", flag)
		if code != exitUsage || !strings.Contains(errOut, "--install is missing") {
			t.Errorf("%s: exit code %d, stderr %q; want a usage error", flag, code, errOut)
		}
	}
}
