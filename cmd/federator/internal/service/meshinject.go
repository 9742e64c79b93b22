package service

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/mesh/podpatch"
)

// checkInjectFlags refuses the flags that describe another kind of change than --inject.
func checkInjectFlags(cmd *cobra.Command) (err error) {
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Name != "inject" && f.Name != "namespace" {
			err = fmt.Errorf("--inject only prints a patch, and accepts no --%s; configure the sidecar with annotations (docs/reference/sidecars.md)", f.Name)
		}
	})
	return err
}

func (a *app) printInjection(ctx context.Context, w *podpatch.Workload) error {
	patch, err := w.Injection(ctx)
	if err != nil {
		return err
	}
	if a.MachineReadable() {
		return a.PrintData(patch)
	}
	text, err := yaml.Marshal(patch)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.Out, "# A strategic merge patch for this cluster, for Kustomize or kubectl patch.\n"+
		"# It replaces the probes and hooks of the pods, so print it again after you change those.\n%s", text)
	return err
}
