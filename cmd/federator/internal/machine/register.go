package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/machine/program"
)

type registerFlags struct {
	sharedFlags
	dir    string
	dryRun bool
}

func (a *app) registerCmd() *cobra.Command {
	var f registerFlags
	cmd := &cobra.Command{
		Use:   "register",
		Short: "Register programs that something else starts, while their checks pass",
		Long: `Register the endpoints of programs on this machine, from flags or from a directory of files,
and run their health checks. Changes in the directory take effect within a second. A file
with an error keeps its last good services.

On SIGTERM, the command withdraws the endpoints, and exits when clients have moved.`,
		Example: `  federator register --service shop/db --port sql=5432 --check 'command:pg_isready -q'
  federator register --dir /etc/federator/register.d
  federator register --dir /etc/federator/register.d --dry-run`,
		Args:        usage.Args(cobra.NoArgs),
		Annotations: usage.WithLocal(map[string]string{usage.Service: "true"}),
		RunE:        func(cmd *cobra.Command, _ []string) error { return a.register(cmd.Context(), &f) },
	}
	f.register(cmd)
	cmd.Flags().StringVar(&f.dir, "dir", "", "a directory of registration files to watch")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "validate and print the services, without a token; exit code 2 if one is invalid")
	usage.Exclusive(cmd, "dir", "service")
	usage.Exclusive(cmd, "dir", "file")
	usage.Before(cmd, func() error {
		if f.dir == "" && !f.definesService() {
			return fmt.Errorf("expected --service, --file or --dir; see %s --help", cmd.CommandPath())
		}
		return nil
	})
	return cmd
}

func (a *app) register(ctx context.Context, f *registerFlags) error {
	services, err := f.services(definition.Options{})
	if err != nil {
		return err
	}
	if f.dryRun {
		return a.showServices(services, f.dir)
	}
	program.HideMemory()  // keeps private keys out of core dumps
	if program.IsInit() { // as PID 1 of a container, run this command as a child and reap orphans
		return exitWith(program.RunAsInit())
	}
	s, err := a.newSession(&f.sharedFlags, services, a.logger(&f.sharedFlags, "info"))
	if err != nil {
		return err
	}
	if f.dir != "" {
		s.directory = &definition.Directory{Path: f.dir}
	}
	if err := s.verify(ctx); err != nil {
		return err
	}
	s.start(ctx)
	select {
	case <-ctx.Done(): // a second signal ends the process at once
		ctx = context.WithoutCancel(ctx)
		s.drain(ctx, f.drain)
		s.withdraw(ctx)
		return nil
	case err := <-s.refused: // the replicas refused the first registration, so no client needs to move
		s.withdraw(ctx)
		return err
	}
}

// showServices prints the services of the flags, or else of a directory.
func (a *app) showServices(services []definition.Service, dir string) error {
	if dir != "" {
		var problems []error
		if services, problems = (&definition.Directory{Path: dir}).Scan(); len(problems) > 0 {
			return usage.Wrap(errors.Join(problems...))
		}
	}
	type listed struct {
		Service string   `json:"service"`
		Address string   `json:"address,omitempty"`
		Zone    string   `json:"zone,omitempty"`
		Weight  uint32   `json:"weight"`
		Ports   []string `json:"ports"`
		Checks  []string `json:"checks"`
	}
	all := []listed{}
	for _, s := range services {
		l := listed{Service: s.Name.String(), Zone: s.Zone, Weight: s.Weight, Checks: []string{}}
		if s.Address.IsValid() {
			l.Address = s.Address.String()
		}
		for _, p := range s.Ports {
			l.Ports = append(l.Ports, strings.TrimPrefix(fmt.Sprintf("%s=%d/%s", p.Name, p.Number, p.Protocol), "="))
		}
		for _, c := range s.Checks {
			l.Checks = append(l.Checks, c.String())
		}
		all = append(all, l)
	}
	if a.MachineReadable() {
		return a.PrintData(all)
	}
	p := output.NewPrinter(a.Out)
	p.Heading("SERVICE", "ADDRESS", "ZONE", "WEIGHT", "PORTS", "CHECKS")
	for _, l := range all {
		p.Row(l.Service, cmp.Or(l.Address, "automatic"), l.Zone, l.Weight, strings.Join(l.Ports, ","), strings.Join(l.Checks, ", "))
	}
	return p.End()
}
