package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

// serviceCommands are the commands whose first argument is a service.
var serviceCommands = []string{
	"endpoints", "resolve", "top", "tap", "services get", "services delete", "mtls require", "mtls delete",
	"rollout plan", "rollout start", "rollout list",
}

// acceptServiceNames lets users name a service as they know it from elsewhere: by its DNS name, or with -n as in kubectl.
func acceptServiceNames(root *cobra.Command) {
	for _, path := range serviceCommands {
		cmd, _, _ := root.Find(strings.Fields(path)) // a test checks that these commands exist
		namespace := cmd.Flags().StringP("namespace", "n", "", "the namespace of a service whose name has none")
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			switch {
			case len(args) > 0:
				args[0] = usage.ServiceName(args[0], *namespace)
			case *namespace != "" && path == "top":
				args = []string{*namespace + "/*"}
			case *namespace != "":
				return usage.Errorf("--namespace requires the name of a service; see %s --help", cmd.CommandPath())
			}
			return run(cmd, args)
		}
	}
	for _, path := range []string{"get", "services", "services list", "top"} {
		cmd, _, _ := root.Find(strings.Fields(path))
		cmd.Flags().BoolP("all-namespaces", "A", false, "show all namespaces, which is the default")
	}
}

// applyServiceFlags rewrites a DNS name in --service, and lets --all-namespaces override --namespace as it does in kubectl.
func applyServiceFlags(flags *pflag.FlagSet) error {
	if all, _ := flags.GetBool("all-namespaces"); all {
		if err := flags.Set("namespace", ""); err != nil {
			return err
		}
	}
	f := flags.Lookup("service")
	if f == nil || !f.Changed {
		return nil
	}
	list, isList := f.Value.(pflag.SliceValue)
	if !isList {
		return f.Value.Set(usage.ServiceName(f.Value.String(), ""))
	}
	names := list.GetSlice()
	for i := range names {
		names[i] = usage.ServiceName(names[i], "")
	}
	return list.Replace(names)
}
