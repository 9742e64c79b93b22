package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

const introduction = `Links Kubernetes clusters and machines, and fails traffic over between them.
Clients reach the nearest healthy endpoints, with or without sidecars.`

const exitCodes = `

Exit codes:
  0  success
  1  the command failed, or diff found differences
  2  the command line, or a file that was checked, is invalid
  3  a check found problems, or the result is negative, unknown or incomplete
  4  no agent could be reached`

// dailyCommands are those that "federator --help" shows, in the order in which a new user needs them.
const dailyCommands = "dev install join export run apply get status check resolve top ui what-if drill evacuate"

// printShortHelp prints the help of the program, which must fit a terminal of 80 columns and 24 lines.
func printShortHelp(root *cobra.Command) {
	out := root.OutOrStdout()
	fmt.Fprintf(out, "%s\n\nUsage: federator COMMAND [flags]\n\n", introduction)
	for name := range strings.FieldsSeq(dailyCommands) {
		cmd, _, _ := root.Find([]string{name}) // a test checks that these commands exist
		fmt.Fprintf(out, "  %-8s %s\n", name, cmd.Short)
	}
	fmt.Fprint(out, `
Pass --context NAME to reach a Kubernetes cluster.
"federator help --all" lists all commands, and --help after one explains it.
`)
}

// helpSections assigns each top-level command to a section of the help, by the user's task.
var helpSections = []struct{ title, commands string }{
	{"Try it out", "dev"},
	{"Set up Kubernetes clusters", "install join dns manifests pod unlink uninstall"},
	{"Set up replicas on machines", "init token agent gateway ingress egress leave cluster"},
	{"Publish services and connect clients", "run register export unexport names services export-rule mesh xds"},
	{"Manage routes, policies and other objects", "apply diff get history delete undelete validate convert"},
	{"Inspect and troubleshoot", "ui status check members endpoints resolve explain top tap audit debug"},
	{"Manage regions, failover and rollouts", "region evacuate failback promote maintenance what-if drill rollout"},
	{"Manage identity and access", "svid mtls ca trust-domain operator keyring"},
	{"Back up and recover", "backup restore recovery-key"},
	{"Other commands", "completion version help"},
}

// groupCommands sorts the commands of root into [helpSections].
func groupCommands(root *cobra.Command) {
	for _, section := range helpSections {
		for _, c := range root.Commands() {
			if !slices.Contains(strings.Fields(section.commands), c.Name()) {
				continue
			}
			c.GroupID = section.title
			if !root.ContainsGroup(c.GroupID) {
				root.AddGroup(&cobra.Group{ID: c.GroupID, Title: section.title + ":"})
			}
		}
	}
}

// setUpHelp groups the commands, and makes the help fail for a command that does not exist.
// By default, cobra prints the help of the nearest parent instead.
func (a *app) setUpHelp(root *cobra.Command) {
	var all bool
	printHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		a.helpErr = unknownSubcommand(cmd)
		switch {
		case a.helpErr != nil: // executeWith prints the error
		case cmd == root && !all:
			printShortHelp(root)
		default:
			printHelp(cmd, args)
		}
	})
	root.InitDefaultHelpCmd()
	groupCommands(root)
	for _, c := range root.Commands() {
		if c.Name() == "help" {
			c.RunE = runHelp
			c.Flags().BoolVar(&all, "all", false, "list all commands")
			root.RemoveCommand(c) // cobra adds it again in Execute
		}
	}
}

// runHelp implements "federator help [COMMAND]".
func runHelp(cmd *cobra.Command, args []string) error {
	topic, rest, err := cmd.Root().Find(args)
	if err != nil {
		return usage.Wrap(err)
	}
	if len(rest) > 0 && topic.HasAvailableSubCommands() {
		return usage.Wrap(usage.UnknownCommand(topic, rest[0]))
	}
	topic.InitDefaultHelpFlag()
	return topic.Help()
}

// explainFlagError turns an error from parsing flags into a usage error with a suggestion.
func explainFlagError(cmd *cobra.Command, err error) error {
	if unknown := unknownSubcommand(cmd); unknown != nil {
		return unknown // the flag probably belongs to the misspelled command
	}
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.Annotations[usage.StartsProgram] != "" {
		return usage.Errorf(`%w; write "--" before the program %.60q, so that its flags are left to it`, err, args[0])
	}
	if near := usage.NearestFlag(cmd, err); near != "" {
		return usage.Errorf("%w; did you mean %s?", err, near)
	}
	return usage.Errorf("%w; see %s --help", usage.ExplainFlagError(err), cmd.CommandPath())
}

// unknownSubcommand returns a usage error if cmd is followed by a word that names none of its subcommands.
func unknownSubcommand(cmd *cobra.Command) error {
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.HasAvailableSubCommands() {
		return usage.Wrap(usage.UnknownCommand(cmd, args[0]))
	}
	return nil
}
