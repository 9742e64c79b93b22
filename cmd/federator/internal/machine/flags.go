package machine

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/peering/token"
)

const (
	// joinVariable and stateVariable hold the defaults of --join and --state.
	joinVariable, stateVariable = "FEDERATOR_JOIN", "FEDERATOR_STATE"

	defaultTokenFile = "/etc/federator/machine.token"
	defaultStateDir  = "/var/lib/federator-machine"
)

// serviceFlagNames are the flags that define a service, as an alternative to --file.
var serviceFlagNames = []string{"service", "port", "check", "check-interval", "check-timeout", "ip", "zone", "weight"}

// sharedFlags are the flags that run and register have in common.
type sharedFlags struct {
	service     definition.Flags
	file        string
	join, state string
	agents      []string
	drain       time.Duration // negative unless --drain was passed
	log         cli.Log
}

func (f *sharedFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.service.Service, "service", "", "the service to register, as NAMESPACE/NAME")
	flags.StringSliceVar(&f.service.Ports, "port", nil, "a port of the program, as [NAME=]NUMBER[/udp]; repeatable")
	flags.StringArrayVar(&f.service.Checks, "check", nil, "a health check: "+definition.CheckSyntax+"; repeatable (default: tcp)")
	flags.StringVar(&f.service.Interval, "check-interval", "", "the time between two runs of a check (default: 2s)")
	flags.StringVar(&f.service.Timeout, "check-timeout", "", "how long a check may take (default: 1s)")
	flags.StringVar(&f.service.Address, "ip", "", "the endpoint's address (default: this machine's address that the token allows)")
	flags.StringVar(&f.service.Zone, "zone", "", "the endpoint's zone")
	flags.StringVar(&f.service.Weight, "weight", "", "the endpoint's share of its zone's traffic, 1 to 65535 (default: 1)")
	flags.StringVarP(&f.file, "file", "f", "", "a registration file, instead of --service and its flags")
	flags.StringVar(&f.join, "join", "",
		`the file with the token from "svid token create", or - for standard input (default: $`+joinVariable+", else "+defaultTokenFile+")")
	flags.StringVar(&f.state, "state", "",
		"the directory that stores the machine's key (default: $"+stateVariable+", else one below "+defaultStateDir+" or ~/.local/state)")
	flags.StringSliceVar(&f.agents, "agent", nil, "HOST:PORT of a replica to try before those in the token; repeatable")
	flags.DurationVar(&f.drain, "drain", -1, "how long clients get to move after the endpoint is withdrawn")
	flags.StringVar(&f.log.Level, "log-level", "", "debug, info, warn or error (default: info, or warn without a service)")
	flags.StringVar(&f.log.Format, "log-format", "text", "text or json")
	usage.DescribeDefaults(flags, map[string]string{"drain": "6s, and outside a container up to 40s while clients connect"})
	usage.Within(cmd, "drain", &f.drain, 0, time.Hour)
	for _, name := range serviceFlagNames {
		usage.Exclusive(cmd, "file", name)
	}
	usage.Before(cmd, func() error { return f.validate(cmd) })
}

func (f *sharedFlags) validate(cmd *cobra.Command) error {
	for _, address := range f.agents {
		if host, port, err := net.SplitHostPort(address); err != nil || host == "" || port == "" {
			return fmt.Errorf("--agent %q: expected HOST:PORT, for example replicas.example:7443", address)
		}
	}
	hasService := cmd.Flags().Changed("service")
	firstPassed := slices.IndexFunc(serviceFlagNames, cmd.Flags().Changed)
	switch {
	case !slices.Contains([]string{"", "debug", "info", "warn", "error"}, f.log.Level):
		return fmt.Errorf("--log-level %q: expected debug, info, warn or error", f.log.Level)
	case f.log.Format != "text" && f.log.Format != "json":
		return fmt.Errorf("--log-format %q: expected text or json", f.log.Format)
	case strings.HasPrefix(strings.TrimSpace(f.join), token.Prefix):
		return fmt.Errorf("--join has the token itself, which every process can see; pass a file, or set $%s", joinVariable)
	case cmd.Flags().Changed("address"):
		return errors.New("--address selects an agent for operators; pass the endpoint's address with --ip, or a replica's with --agent")
	case f.file == cli.StandardStream:
		return errors.New("--file cannot be standard input; pass a file name")
	case !hasService && firstPassed >= 0:
		return fmt.Errorf("--%s needs --service; see %s --help", serviceFlagNames[firstPassed], cmd.CommandPath())
	case hasService && len(f.service.Ports) == 0:
		return errors.New("--service needs --port, for example --port http=8080")
	}
	return nil
}

func (f *sharedFlags) definesService() bool { return f.file != "" || f.service.Service != "" }

// services returns the services of --service or --file, if any.
func (f *sharedFlags) services(o definition.Options) ([]definition.Service, error) {
	if f.file != "" {
		services, err := definition.ReadFile(f.file, o)
		if err != nil {
			return nil, usage.Errorf("%s: %w", f.file, err)
		}
		return services, nil
	}
	if f.service.Service == "" {
		return nil, nil
	}
	service, err := f.service.Parse(o)
	if err != nil {
		return nil, usage.Wrap(err)
	}
	return []definition.Service{service}, nil
}

func (a *app) logger(f *sharedFlags, defaultLevel string) *slog.Logger {
	return a.Logger(cli.Log{Level: cmp.Or(f.log.Level, defaultLevel), Format: f.log.Format})
}
