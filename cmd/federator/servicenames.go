package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

// serviceCommands are the commands whose first argument is a service.
var serviceCommands = []string{
	"endpoints", "resolve", "top", "tap", "promote", "mtls require", "mtls delete",
	"rollout plan", "rollout start", "rollout list",
}

// limitedCommands are the commands of a failover, which --service limits to one service.
var limitedCommands = []string{"what-if", "evacuate", "failback", "drill plan", "drill start"}

// serviceFlags are the flags that name services.
var serviceFlags = []string{"service", "probe-service"}

const namespaceUsage = "the namespace of a service whose name has none"

// acceptServiceNames lets users name a service as they know it from elsewhere: by its DNS name, or with -n as in kubectl.
func acceptServiceNames(root *cobra.Command) {
	for _, path := range serviceCommands {
		cmd, _, _ := root.Find(strings.Fields(path)) // a test checks that these commands exist
		namespace := cmd.Flags().StringP("namespace", "n", "", namespaceUsage)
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
	for _, path := range limitedCommands {
		cmd, _, _ := root.Find(strings.Fields(path))
		namespace := cmd.Flags().StringP("namespace", "n", "", namespaceUsage)
		usage.Before(cmd, func() error {
			if *namespace != "" && !cmd.Flags().Changed("service") { // the command would affect all namespaces
				return fmt.Errorf("--namespace requires --service; see %s --help", cmd.CommandPath())
			}
			return nil
		})
	}
	for _, path := range []string{"get", "services", "top"} {
		cmd, _, _ := root.Find(strings.Fields(path))
		cmd.Flags().BoolP("all-namespaces", "A", false, "show all namespaces, which is the default")
	}
}

// applyServiceFlags rewrites the names in [serviceFlags], and lets --all-namespaces override --namespace as it does in kubectl.
func applyServiceFlags(flags *pflag.FlagSet) error {
	if all, _ := flags.GetBool("all-namespaces"); all && flags.Changed("namespace") {
		if err := flags.Set("namespace", ""); err != nil {
			return err
		}
	}
	namespace, _ := flags.GetString("namespace")
	for _, name := range serviceFlags {
		if f := flags.Lookup(name); f != nil && f.Changed {
			if err := rewriteServices(f.Value, namespace); err != nil {
				return err
			}
		}
	}
	return nil
}

func rewriteServices(value pflag.Value, namespace string) error {
	list, isList := value.(pflag.SliceValue)
	if !isList {
		return value.Set(usage.ServiceName(value.String(), namespace))
	}
	names := list.GetSlice()
	for i := range names {
		names[i] = usage.ServiceName(names[i], namespace)
	}
	return list.Replace(names)
}
