package main

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

// completionCmd replaces cobra's default command, which has a subcommand for each shell and
// succeeds for an unknown one.
func completionCmd() *cobra.Command {
	var noDescriptions bool
	cmd := &cobra.Command{
		Use: "completion bash|zsh|fish|powershell", Short: "Print a shell completion script",
		Long: "Print a script that completes commands, flags, kinds, objects, services and regions.\n" +
			"Load it from your shell's startup file.",
		Example: `  federator completion bash > ~/.local/share/bash-completion/completions/federator
  federator completion zsh > "${fpath[1]}/_federator"
  federator completion fish > ~/.config/fish/completions/federator.fish`,
		ValidArgs: []string{"bash", "zsh", "fish", "powershell"},
		Args:      usage.Args(cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs)),
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch shell := args[0]; {
			case shell == "bash":
				return root.GenBashCompletionV2(out, !noDescriptions)
			case shell == "fish":
				return root.GenFishCompletion(out, !noDescriptions)
			case shell == "zsh" && noDescriptions:
				return root.GenZshCompletionNoDesc(out)
			case shell == "zsh":
				return root.GenZshCompletion(out)
			case noDescriptions:
				return root.GenPowerShellCompletion(out)
			}
			return root.GenPowerShellCompletionWithDesc(out)
		},
	}
	cmd.Flags().BoolVar(&noDescriptions, "no-descriptions", false, "complete names only, without descriptions")
	return usage.RunsLocally(cmd)
}
