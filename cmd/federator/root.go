package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/agent"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/cluster"
	"github.com/federator/federator/cmd/federator/internal/connect"
	"github.com/federator/federator/cmd/federator/internal/connect/kubecontext"
	"github.com/federator/federator/cmd/federator/internal/drill"
	"github.com/federator/federator/cmd/federator/internal/gateway"
	"github.com/federator/federator/cmd/federator/internal/identity"
	"github.com/federator/federator/cmd/federator/internal/machine"
	"github.com/federator/federator/cmd/federator/internal/objects"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/podagent"
	"github.com/federator/federator/cmd/federator/internal/rollout"
	"github.com/federator/federator/cmd/federator/internal/service"
	"github.com/federator/federator/cmd/federator/internal/usage"
)

// app is the program: the root command, and the state that all commands share.
type app struct {
	*cli.App
	args    []string // the command line
	helpErr error    // set if the user asked for the help of an unknown command
}

func newApp(env func(string) string, io cli.Stdio) *app {
	a := &app{App: cli.New(env, io)}
	a.Connection.ConnectInCluster = kubecontext.Connect
	a.AmendPlan = cluster.WarnOfNetworkPolicies
	return a
}

// execute runs one command line and returns its exit code.
func (a *app) execute(ctx context.Context, args []string) int {
	return a.executeWith(ctx, a.root(), args)
}

// executeWith is execute for a tree of commands that [app.root] returned.
func (a *app) executeWith(ctx context.Context, root *cobra.Command, args []string) int {
	a.args = args
	root.SetArgs(args)
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	cmd, err := root.ExecuteContextC(ctx)
	err = cmp.Or(err, a.helpErr)
	if err != nil && err.Error() != "" { // an error without text, such as cli.ErrProblems, only sets the exit code
		out := a.Err
		if a.Queued.Load() { // a long-running command must exit even if its stderr is blocked
			out = a.Logs
		}
		fmt.Fprintf(out, "federator: %s\n", a.Suggest(err.Error()))
	}
	a.Logs.Flush()
	code := exitCode(err)
	if code == exitFailed && cmd.Annotations[usage.Compares] != "" && !errors.Is(err, objects.ErrDiffers) {
		return exitUsage
	}
	return code
}

func (a *app) root() *cobra.Command {
	var version bool
	root := &cobra.Command{
		Use:           "federator",
		Short:         "A multi-cluster service mesh with service discovery and failover",
		Long:          introduction + exitCodes,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          usage.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if version {
				return agent.ShowOwnVersion(a.App)
			}
			return cmd.Help()
		},
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error { return a.prepare(cmd) },
	}
	root.SetFlagErrorFunc(explainFlagError)
	root.Flags().BoolVar(&version, "version", false, "print the version of this program")
	flags := root.PersistentFlags()
	flags.StringVarP(&a.Format, "output", "o", output.Text, "output format: text, json or yaml")
	flags.DurationVar(&a.Timeout, "timeout", 30*time.Second, "how long to wait for an agent")
	a.Connection.Register(flags, a.Env)
	for _, commands := range []func(*cli.App) []*cobra.Command{
		agent.Commands, cluster.Commands, service.Commands, gateway.Commands, drill.Commands,
		rollout.Commands, identity.Commands, objects.Commands, podagent.Commands, machine.Commands,
	} {
		root.AddCommand(commands(a.App)...)
	}
	root.AddCommand(completionCmd())
	acceptServiceNames(root)
	a.completeNames(root)
	addAliases(root)
	a.setUpHelp(root)
	return root
}

// prepare runs before every command. It sets up the process and validates the command line and the global flags.
func (a *app) prepare(cmd *cobra.Command) error {
	cancelOnHangup(cmd)
	// Disable core dumps, which would contain private keys. Lowering a limit cannot fail.
	if cmd.Annotations[usage.StartsProgram] == "" { // the user's program would inherit the limit
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
	}
	warnings, err := usage.CheckLine(cmd, a.args)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		fmt.Fprintf(a.Err, "warning: %s\n", w)
	}
	if err := applyServiceFlags(cmd.Flags()); err != nil {
		return usage.Wrap(err)
	}
	if formats := formatsOf(cmd); !slices.Contains(formats, a.Format) {
		last := len(formats) - 1
		expected := formats[last]
		if last > 0 {
			expected = strings.Join(formats[:last], ", ") + " or " + expected
		}
		return usage.Errorf("--output %q: expected %s", a.Format, expected)
	}
	if err := rejectStandardInput(cmd); err != nil {
		return err
	}
	if err := a.Connection.Validate(cmd); err != nil {
		return err
	}
	if contexts := a.Connection.Contexts; len(contexts) == 1 {
		a.AddContext = func(text string) string {
			return agent.WithContext(cmd.Root(), contexts[0], a.Connection.Namespace, text)
		}
	}
	return a.Connection.LoadKubeconfig(a.ReadFile)
}

// formatsOf returns the values of --output that a command accepts.
func formatsOf(cmd *cobra.Command) []string {
	if supported := cmd.Annotations[usage.Formats]; supported != "" {
		return strings.Fields(supported)
	}
	return []string{output.Text, output.JSON, output.YAML}
}

// rejectStandardInput returns a usage error if "-" is passed for a file that is read repeatedly.
func rejectStandardInput(cmd *cobra.Command) error {
	for _, name := range []string{"services", "token-file", "reload-pid-file"} {
		if f := cmd.Flags().Lookup(name); f != nil && f.Value.Type() == "string" && f.Value.String() == cli.StandardStream {
			return usage.Errorf("--%s cannot be standard input, because the file is read again while the command runs; pass a file name", name)
		}
	}
	return nil
}

const (
	exitOK = iota
	exitFailed
	exitUsage
	exitProblems
	exitUnreachable
)

func exitCode(err error) int {
	if exit, ok := errors.AsType[machine.ExitError](err); ok {
		return exit.Code
	}
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, new(usage.Error)):
		return exitUsage
	case errors.Is(err, cli.ErrProblems):
		return exitProblems
	case errors.Is(err, connect.ErrUnreachable):
		return exitUnreachable
	}
	return exitFailed
}
