package cluster

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
)

// Running install again must not reset a setting to the default of its flag. The last argument of withInstalledDefaults reports
// which flags were passed.
func TestOmittedFlagsKeepTheirInstalledValues(t *testing.T) {
	installed := &install.Facts{
		Installed: true, Region: "us-west", Cluster: "west-1", Image: "registry.example/federator:1", Expose: "hostport",
		StorageClass: "fast", Replicas: 5, Monitored: true,
	}
	defaults := deploy.Values{Image: "federator.invalid/federator:dev", Expose: "pod", Replicas: 3}
	noFlags := func(string) bool { return false }
	want := deploy.Values{
		Region:         "us-west",
		Cluster:        "west-1",
		Image:          "registry.example/federator:1",
		Expose:         "hostport",
		StorageClass:   "fast",
		Replicas:       5,
		ServiceMonitor: true,
	}
	if found := withInstalledDefaults(defaults, installed, noFlags); found != want {
		t.Errorf("no flags: expected %+v, found %+v", want, found)
	}
	if found := withInstalledDefaults(defaults, &install.Facts{}, noFlags); found != defaults {
		t.Errorf("nothing is installed: expected the defaults, found %+v", found)
	}

	// An installation without replicas is paused. Only --replicas starts it.
	paused := &install.Facts{Installed: true, Ephemeral: true}
	if found := withInstalledDefaults(defaults, paused, noFlags); !found.Paused || !found.Ephemeral || found.Image != defaults.Image {
		t.Errorf("expected a paused installation to stay paused and ephemeral, found %+v", found)
	}
	if found := withInstalledDefaults(defaults, paused, func(flag string) bool { return flag == "replicas" }); found.Paused || found.Replicas != 3 {
		t.Errorf("expected --replicas to start a paused installation, found %+v", found)
	}

	// Every flag is passed.
	values := deploy.Values{Region: "a", Cluster: "b", Image: "c", Expose: "pod", StorageClass: "d", Replicas: 1, Ephemeral: true}
	if found := withInstalledDefaults(values, installed, func(string) bool { return true }); found != values {
		t.Errorf("expected passed flags to override the installed values, found %+v", found)
	}
}

// With -o json, stdout has only the JSON result, and the lines of Say move to stderr. As text, stdout has those lines and the
// summary.
func TestProgressGoesToStandardErrorWithJSONOutput(t *testing.T) {
	for output, want := range map[string]struct{ stdout, stderr string }{
		"text": {"would do it\nthe end\n", ""},
		"json": {"{\n  \"context\": \"us-west\",\n  \"steps\": [\n    \"do it\"\n  ],\n  \"done\": true\n}\n", "would do it\n"},
	} {
		var out, errOut bytes.Buffer
		a := &app{&cli.App{Stdio: cli.Stdio{Out: &out, Err: &errOut}, Format: output}}
		a.Say("would do it")
		if err := a.PrintResult(planResult{Context: "us-west", Steps: []string{"do it"}, Done: true}, "the end"); err != nil {
			t.Error(err)
		}
		if out.String() != want.stdout || errOut.String() != want.stderr {
			t.Errorf("%s: expected %q, found %q and %q", output, want, out.String(), errOut.String())
		}
	}
}

// An installation with zero replicas is paused. It reports no trust domain, but must not be described as waiting to join.
func TestPausedInstallationPrintsHowToStartIt(t *testing.T) {
	for output, want := range map[string][]string{
		"text": {
			"us-west is installed as region us-west, and paused",
			"federator install --context us-west --federator-namespace fed --replicas 3",
			"federator unlink --context us-west --federator-namespace fed --from CLUSTER --uninstall",
		},
		"json": {`"paused": true`},
	} {
		var out bytes.Buffer
		a := &app{&cli.App{Stdio: cli.Stdio{Out: &out}, Format: output}}
		err := a.printInstalled(&laptop.Cluster{Context: "us-west", Namespace: "fed"}, deploy.Values{Region: "us-west", Paused: true},
			installFlags{}, install.Facts{Installed: true, Replicas: 0}, setupState{})
		for _, w := range want {
			if err != nil || !strings.Contains(out.String(), w) || strings.Contains(out.String(), "waiting to join") {
				t.Errorf("%s: expected %q, found %q, %v", output, w, out.String(), err)
			}
		}
	}
}

func TestJoinInheritsTheReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		member, want int
		passed       bool
	}{
		"without the flag": {member: 5, want: 5},
		"with it":          {member: 5, want: 3, passed: true},
		"a paused member":  {member: 0, want: 3},
	} {
		v := withDefaultsOfMember(deploy.Values{Replicas: 3}, &install.Facts{Replicas: c.member}, func(string) bool { return c.passed })
		if v.Replicas != c.want {
			t.Errorf("%s: got %d replicas, want %d", name, v.Replicas, c.want)
		}
	}
}

func TestInstallCreatesNoSecondFederation(t *testing.T) {
	now := time.Date(2030, 1, 31, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		recipient, createBefore, founding string
		refused                           bool
	}{
		"the command creates the key":       {},
		"it is repeated in that cluster":    {recipient: "age1", founding: "acme.example"},
		"it is repeated in an empty one":    {recipient: "age1", refused: true},
		"the key was made beforehand":       {recipient: "age1", createBefore: "2030-02-01"},
		"that command is repeated too late": {recipient: "age1", createBefore: "2030-01-31", refused: true},
	} {
		v := deploy.Values{TrustDomain: "acme.example", RecoveryRecipient: c.recipient, CreateBefore: c.createBefore}
		if err := mayCreate(&laptop.Cluster{Context: "west"}, &install.Facts{Founding: c.founding}, v, now); (err != nil) != c.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
