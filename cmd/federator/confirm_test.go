package main

import (
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/must"
)

// Every command is in one of the following four lists. A command is destructive if it loses data, a member, or credentials in
// use, and no other command can bring that back from where the operator sits.

// readingCommands change nothing in a federation or a cluster.
var readingCommands = []string{
	"audit", "backup", "ca csr", "ca offline-root", "ca recipient", "ca sign", "ca status", "check", "completion", "convert istio",
	"debug", "diff", "dns config", "drill gate list", "drill list", "drill plan", "drill report", "drill schedule list", "drill status",
	"egress addresses", "egress bootstrap", "egress firewall", "endpoints", "explain", "export-rule check", "gateway bootstrap",
	"get", "history", "ingress acme-key list", "ingress bootstrap", "keyring status", "manifests", "members", "mtls list", "names",
	"operator list", "recovery-key", "region list", "region trust list", "resolve", "rollout list", "rollout plan",
	"rollout report", "rollout status", "services", "services check", "services convert", "status", "svid check",
	"svid token list", "svid trust", "tap", "token list", "top", "trust-domain bundle", "trust-domain list", "validate",
	"version", "what-if", "xds bootstrap", "xds clients", "xds config",
}

// runningCommands run a server or a program, or are run by one. Nobody is there to answer a question.
var runningCommands = []string{
	"agent", "dev", "pod", "register", "run", "svid fetch", "svid jwt", "svid serve", "ui", "xds relay",
	"dev-endpoints", "dial-stdio", "gateway pod", "ingress-controller", "ingress-pod", "node-pod", "probe-pod", "sidecar run",
	"sidecar wait", "test-connection", "test-webhook",
}

// reversibleCommands have the step that undoes each command.
var reversibleCommands = map[string]string{
	"apply":                      "history, and apply",
	"ca keep":                    "ca taint",
	"ca pause":                   "ca resume",
	"ca resume":                  "ca pause",
	"delete":                     "undelete",
	"drill extend":               "drill stop",
	"drill gate close":           "drill gate open",
	"drill gate open":            "drill gate close",
	"drill schedule run":         "drill stop",
	"drill start":                "drill stop",
	"drill stop":                 "drill start",
	"evacuate":                   "evacuate --stop",
	"export":                     "unexport",
	"failback":                   "evacuate",
	"gateway drain":              "a restart of the gateway",
	"ingress acme-key create":    "ingress acme-key delete",
	"ingress acme-key delete":    "ingress acme-key create",
	"ingress drain":              "a restart of the gateway",
	"init":                       "it only fills an empty directory",
	"install":                    "uninstall",
	"join":                       "leave, or unlink",
	"keyring rotate":             "replicas fetch the new key by themselves",
	"maintenance start":          "maintenance stop",
	"maintenance stop":           "maintenance start",
	"mesh":                       "mesh --delete",
	"mtls delete":                "mtls require",
	"mtls require":               "mtls delete",
	"operator create":            "operator delete",
	"operator delete":            "operator create",
	"promote":                    "the same command",
	"region locate":              "the address is forgotten after a minute",
	"region transfer-leadership": "the same command",
	"region trust set":           "the same command",
	"restore":                    "it refuses a directory that has a Raft log",
	"rollout abort":              "rollout start",
	"rollout pause":              "rollout resume",
	"rollout promote":            "rollout abort, or a rollout to the earlier version",
	"rollout resume":             "rollout pause",
	"rollout start":              "rollout abort",
	"svid issue":                 "the certificate expires",
	"svid token create":          "svid token delete",
	"token create":               "token delete",
	"token delete":               "token create",
	"undelete":                   "delete",
	"trust-domain add":           "delete",
	"names release":              "a replica that runs",
	"unexport":                   "export",
}

// needsCluster stands for the arguments of a command that plans in a Kubernetes cluster before it asks. test/kube and
// test/clusters decline those questions.
const needsCluster = "CLUSTER"

// destructiveCommands have the arguments of each form of a command. DIR is a directory with a certificate.
var destructiveCommands = map[string][]string{
	"ca detach":         {""},
	"ca handover":       {"east --wait 1ms"},
	"ca import":         {"DIR/root.pem"},
	"ca rotate":         {"root"},
	"ca set":            {"--leaf 24h"},
	"ca taint":          {"intermediate --region east"},
	"ca takeover":       {""},
	"cluster delete":    {"west-1"},
	"dns delete":        {needsCluster},
	"dns install":       {needsCluster},
	"leave":             {"", "west-b", "west-b --force", "west-b --compromised"},
	"region delete":     {"east", "east --force"},
	"region recover":    {"--data-dir DIR", "--data-dir DIR --force", needsCluster},
	"svid token delete": {"0123", "0123/45"},
	"uninstall":         {needsCluster},
	"unlink":            {needsCluster},
}

func TestEveryCommandIsClassifiedByItsEffect(t *testing.T) {
	lists := map[string]int{} // how many lists have a command
	for _, name := range slices.Concat(readingCommands, runningCommands) {
		lists[name]++
	}
	for name := range reversibleCommands {
		lists[name]++
	}
	for name := range destructiveCommands {
		lists[name]++
	}
	for _, c := range allCommands() {
		name := strings.TrimPrefix(c.CommandPath(), "federator ")
		if onlyGroups := c.HasSubCommands() && lists[name] == 0; !onlyGroups && lists[name] != 1 {
			t.Errorf("%q is in %d lists of this file; put it into one, and make it call Confirm if it is destructive", name, lists[name])
		}
		if destructiveCommands[name] != nil && c.Flag("yes") == nil {
			t.Errorf("%s is destructive, and has no --yes", name)
		}
		delete(lists, name)
	}
	for name := range lists {
		t.Errorf("%q is listed, but is no command", name)
	}
}

func TestEveryReadingCommandIsTimed(t *testing.T) {
	benchmark := string(must.Get(os.ReadFile("../../test/performance/commands_test.go")))
	asksNoReplica := []string{
		"ca offline-root", "ca sign", "completion", "convert istio", "egress firewall", "manifests", "names", "recovery-key",
		"services check", "services convert", "svid check", "validate",
	}
	// These need an Envoy, an object for one, or a root that waits for an upstream CA.
	needsMore := []string{"ca csr", "egress addresses", "egress bootstrap", "gateway bootstrap", "ingress bootstrap", "tap", "xds config"}
	for _, name := range readingCommands {
		isTimed := strings.Contains(benchmark, `"`+name+`"`) || strings.Contains(benchmark, `"`+name+" ")
		if !isTimed && !slices.Contains(asksNoReplica, name) && !slices.Contains(needsMore, name) {
			t.Errorf("%q is missing from BenchmarkCommands in test/performance", name)
		}
	}
}

// Standard input is not a terminal here, as in a pipeline or under ssh.
func TestDestructiveCommandsNeedConfirmation(t *testing.T) {
	server := httptest.NewTLSServer(nil) // only for its certificate
	server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for name, forms := range destructiveCommands {
		for _, form := range forms {
			if form == needsCluster {
				continue
			}
			t.Run(name+" "+form, func(t *testing.T) {
				dir := t.TempDir()
				must.OK(t, os.WriteFile(filepath.Join(dir, "root.pem"), certificate, 0o600))
				args := strings.Fields(name + " " + strings.ReplaceAll(form, "DIR", dir))
				offline := strings.Contains(form, "--data-dir")
				agent := &changeCounter{}
				if !offline {
					args = append(args, "--socket", serveOnSocket(t, grpc.NewServer(grpc.UnknownServiceHandler(agent.handle))))
				}
				const declined = "nothing was changed; pass --yes"
				for _, answer := range []string{noStdin, "\n", "n\n", "yes please\n"} {
					_, errOut, code := runCLI(t, answer, args...)
					if code != exitFailed || !strings.Contains(errOut, declined) || agent.changes.Swap(0) > 0 {
						t.Errorf("with the answer %q, the command went on: exit code %d\n%s", answer, code, errOut)
					}
				}
				for answer, args := range map[string][]string{"y\n": args, noStdin: append(slices.Clone(args), "--yes")} {
					_, errOut, code := runCLI(t, answer, args...)
					if strings.Contains(errOut, declined) || code == exitUsage || !offline && agent.changes.Swap(0) != 1 {
						t.Errorf("%s with the answer %q did not go on: exit code %d\n%s", args, answer, code, errOut)
					}
				}
			})
		}
	}
}

// changeCounter is an agent that gives every call an empty answer, and counts the calls that would change something.
type changeCounter struct{ changes atomic.Int32 }

func (c *changeCounter) handle(_ any, stream grpc.ServerStream) error {
	var request pb.ChangeCARequest
	method, _ := grpc.MethodFromServerStream(stream)
	if method == pb.Operator_ChangeCA_FullMethodName {
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
	}
	if !rpc.IsOperatorRead(method) && !request.GetDryRun() {
		c.changes.Add(1)
	}
	return stream.SendMsg(&emptypb.Empty{})
}
