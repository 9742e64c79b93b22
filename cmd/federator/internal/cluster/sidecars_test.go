package cluster

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

// A second install keeps each sidecar setting whose flag is omitted, but drops the settings that lose their meaning: all of them
// when sidecars are turned off, and the CNI directory when an init container captures the traffic.
func TestOmittedSidecarFlagsKeepTheInstalledValuesThatStillApply(t *testing.T) {
	installed := inject.Installation{Enabled: true, Capture: "cni", EnvoyImage: "envoy:1", CNIBinaryDir: "/bin"}
	for args, want := range map[string]inject.Installation{
		"":                       installed,
		"--sidecars=false":       {},
		"--sidecar-capture init": {Enabled: true, Capture: "init", EnvoyImage: "envoy:1"},
		"--sidecar-envoy-image=": {Enabled: true, Capture: "cni", CNIBinaryDir: "/bin"},
	} {
		var s inject.Installation
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		sidecarFlags(flags, &s)
		if err := flags.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if got := withInstalledSidecars(s, installed, flags.Changed); got != want || got.Validate() != nil {
			t.Errorf("%q: got %+v, %v, want %+v", args, got, got.Validate(), want)
		}
	}
}

func TestSidecarFlagsThatCannotApplyAreRefused(t *testing.T) {
	for want, s := range map[string]inject.Installation{
		"require --sidecars":            {Capture: "cni"},
		"expected init or cni":          {Enabled: true, Capture: "ebpf"},
		"require --sidecar-capture cni": {Enabled: true, CNIConfigDir: "/etc"},
		"expected an absolute path":     {Enabled: true, Capture: "cni", CNIBinaryDir: "bin"},
		"expected NAME:TAG":             {Enabled: true, EnvoyImage: "a b"},
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", s, err, want)
		}
	}
}

// east joins west with --install. west has sidecars with a mirrored Envoy image, so the manifests of east get the injection
// webhook and that image too, unless --sidecars=false is passed.
func TestJoiningClusterGetsTheSidecarsOfTheMember(t *testing.T) {
	const namespace = "federator-system"
	member := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "federator"}}
	member.Spec.Template.Spec.Containers = []corev1.Container{{Name: "federator", Image: "federator:1", Env: []corev1.EnvVar{
		{Name: inject.EnabledVariable, Value: "true"},
		{Name: inject.EnvoyImageVariable, Value: "mirror.example/envoy:1"},
	}}}
	for args, wantSidecars := range map[string]bool{"": true, "--sidecars=false": false} {
		var j joinFlags
		cmd := &cobra.Command{}
		j.flags(cmd.Flags())
		if err := cmd.Flags().Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		task := &install.Join{
			Cluster: &laptop.Cluster{Context: "east", Namespace: namespace, Core: fake.NewClientset()},
			To:      &laptop.Cluster{Context: "west", Namespace: namespace, Core: fake.NewClientset(member)},
		}
		if err := j.prepareInstall(t.Context(), cmd, task); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"kind: MutatingWebhookConfiguration", "mirror.example/envoy:1"} {
			if strings.Contains(string(task.Manifests), text) != wantSidecars {
				t.Errorf("%q: expected %t for %q in the manifests", args, wantSidecars, text)
			}
		}
	}
}
