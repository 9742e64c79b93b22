package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func TestServiceName(t *testing.T) {
	for _, tt := range []struct{ written, namespace, want string }{
		{"web.shop.svc.clusterset.local", "", "shop/web"},
		{"Web.Shop.svc.corp.example.", "other", "shop/web"},
		{"web.shop.svc", "", "shop/web"},
		{"web", "shop", "shop/web"},
		{"shop/web", "other", "shop/web"},
		{"web", "", "web"},
		{"www.example.com", "shop", "www.example.com"},
		{"http://web.shop.svc.clusterset.local", "", "http://web.shop.svc.clusterset.local"},
		{"web.shop.svc.cluster.local", "", "web.shop.svc.cluster.local"},
		{"web.shop.svc.west.region.clusterset.local", "", "web.shop.svc.west.region.clusterset.local"},
	} {
		if got := usage.ServiceName(tt.written, tt.namespace); got != tt.want {
			t.Errorf("%q with namespace %q: got %q, want %q", tt.written, tt.namespace, got, tt.want)
		}
	}
}

func TestKubectlSpellingsPrintTheSame(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for spelling, plain := range map[string]string{
		"endpoints checkout.shop.svc.clusterset.local": "endpoints shop/checkout",
		"endpoints checkout -n shop":                   "endpoints shop/checkout",
		"get endpoints shop/checkout":                  "endpoints shop/checkout",
		"get ep checkout -n shop":                      "endpoints shop/checkout",
		"get regions":                                  "region list",
		"get services -A":                              "services",
	} {
		got, errOut, code := runCLI(t, noStdin, append(strings.Fields(spelling), "--socket", socket)...)
		want, _, _ := runCLI(t, noStdin, append(strings.Fields(plain), "--socket", socket)...)
		if code != exitOK || got == "" || got != want {
			t.Errorf("%s: exit code %d, and\n%s%swant\n%s", spelling, code, errOut, got, want)
		}
	}
}

func TestServiceFlagsAcceptOtherSpellings(t *testing.T) {
	for line, flag := range map[string]string{
		"what-if --service web -n shop":                       "service",
		"evacuate --service web -n shop":                      "service",
		"drill plan --service web.shop.svc.clusterset.local":  "service",
		"check --probe-service web.shop.svc.clusterset.local": "probe-service",
	} {
		cmd, args, _ := lookupTree().Find(strings.Fields(line))
		if err := errors.Join(cmd.ParseFlags(args), applyServiceFlags(cmd.Flags())); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		if got, _ := cmd.Flags().GetString(flag); got != "shop/web" {
			t.Errorf("%s: --%s is %q, want shop/web", line, flag, got)
		}
	}
}

func TestANamespaceAloneDoesNotLimitAFailover(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for _, line := range []string{"what-if", "evacuate us-west --for 1m --reason test", "failback us-west", "drill start --evacuate us-west"} {
		_, errOut, code := runCLI(t, noStdin, append(strings.Fields(line), "-n", "shop", "--socket", socket)...)
		if code != exitUsage || !strings.Contains(errOut, "--namespace requires --service") {
			t.Errorf("%s: got exit code %d and %q, want a refusal", line, code, errOut)
		}
	}
}

func TestServiceCommandsExist(t *testing.T) {
	for _, path := range slices.Concat(serviceCommands, limitedCommands) {
		cmd, _, _ := lookupTree().Find(strings.Fields(path))
		if cmd.CommandPath() != "federator "+path {
			t.Errorf("expected the command %s, found %s", path, cmd.CommandPath())
		}
	}
}

func TestCompletionOffersNames(t *testing.T) {
	socket := serve(t, &fakeAgent{})
	for line, want := range map[string]string{
		"get ":                   "accesspolicies",
		"delete access":          "accesspolicies",
		"history access":         "accesspolicies",
		"get endpoints ":         "shop/checkout",
		"endpoints sh":           "shop/checkout",
		"endpoints -n shop ":     "checkout",
		"what-if --service ":     "shop/checkout",
		"what-if ":               "us-west",
		"evacuate ":              "us-west",
		"failback ":              "us-west",
		"region delete ":         "us-west",
		"drill plan --evacuate ": "us-west",
		"cluster delete ":        "west-1",
		"leave ":                 "us-west-0",
		"get -o ":                "name",
	} {
		words := strings.Split(line, " ")
		last := len(words) - 1
		if last > 0 && strings.HasPrefix(words[last-1], "-") {
			last--
		}
		out, _, _ := runCLI(t, noStdin, slices.Concat([]string{"__complete"}, words[:last], []string{"--socket", socket}, words[last:])...)
		if !slices.Contains(strings.Fields(out), want) {
			t.Errorf("%q: expected the completion %s, found:\n%s", line, want, out)
		}
	}
}

// recoveringAgent has problems for its first two checks.
type recoveringAgent struct {
	fakeAgent
	checks atomic.Int32
}

func (r *recoveringAgent) Check(ctx context.Context, request *pb.CheckRequest) (*pb.CheckResponse, error) {
	return (&fakeAgent{healthy: r.checks.Add(1) > 2}).Check(ctx, request)
}

func TestCheckWaitsUntilItIsClean(t *testing.T) {
	for wait, want := range map[string]int{"0s": exitProblems, "1ms": exitProblems, "1m": exitOK, "-1s": exitUsage} {
		if out, errOut, code := runCLI(t, noStdin, "check", "--wait="+wait, "--socket", serve(t, &recoveringAgent{})); code != want {
			t.Errorf("--wait %s: exit code %d, want %d\n%s%s", wait, code, want, out, errOut)
		}
	}
}
