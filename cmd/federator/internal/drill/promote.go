package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/failover/primary"
	"github.com/federator/federator/internal/api/primarypb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/rpc"
)

func (a *app) promoteCmd() *cobra.Command {
	s := switchover{app: a, request: &primarypb.PromoteRequest{}}
	cmd := &cobra.Command{
		Use:   "promote [SERVICE --to REGION [-- COMMAND...]]",
		Short: "Switch the primary of a service with one writer",
		Long: `Stop the traffic of a service whose policy has singleWriter, close the connections to its
primary, run COMMAND, wait until the server in REGION passes its check, and give it the traffic.

COMMAND must stop the old primary and promote the new one. It gets the two regions in
FEDERATOR_FROM and FEDERATOR_TO. Without COMMAND, somebody else promotes meanwhile.

If anything fails, the traffic stays stopped. Run promote again in any region to continue,
or pass --undo. Without --to, the command lists the primaries.`,
		Example: `  federator promote
  federator promote shop/db --to eu-central -- ./switchover.sh
  federator promote shop/db --undo`,
		Args: usage.Args(s.readArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			if s.request.To == "" && !s.request.Undo {
				return a.listPrimaries(cmd.Context(), usage.OptionalArg(args))
			}
			s.request.Service = args[0]
			return a.Dial(cmd.Context(), func(conn grpc.ClientConnInterface) error {
				s.client = primarypb.NewPrimariesClient(conn)
				return s.run(cmd.Context())
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.request.To, "to", "", "the `region` that becomes the primary")
	f.BoolVar(&s.request.Undo, "undo", false, "end an unfinished switch, and give the traffic to the old primary again")
	f.BoolVar(&s.request.Force, "force", false, "go on although that could make two primaries, or lose writes")
	f.DurationVar(&s.within, "within", 15*time.Minute, "how long to wait for the new primary's check")
	usage.Exclusive(cmd, "to", "undo")
	usage.Within(cmd, "within", &s.within, time.Second, 24*time.Hour)
	return cmd
}

func (a *app) listPrimaries(ctx context.Context, service string) error {
	return a.WithConn(ctx, func(ctx context.Context, conn grpc.ClientConnInterface) error {
		list, err := primarypb.NewPrimariesClient(conn).List(ctx, &primarypb.ListRequest{Service: service})
		if err != nil {
			return err
		}
		return a.Print(list, func(p *output.Printer) {
			p.Row("SERVICE", "PRIMARY", "STATE", "TERM", "TAKES WRITES", "STANDBYS", "REHEARSED")
			for _, x := range list.GetPrimaries() {
				state := x.GetState()
				if state == primary.Switching {
					state += " to " + x.GetSwitchingTo()
				}
				p.Row(x.GetService(), x.GetRegion(), state, x.GetTerm(), strings.Join(x.GetPassing(), ","),
					strings.Join(x.GetStandbys(), ","), output.Time(x.GetRehearsed()))
			}
		})
	})
}

// switchover is one run of the command. The replicas keep all of its state, so another run can take over at any step.
type switchover struct {
	*app
	client  primarypb.PrimariesClient
	request *primarypb.PromoteRequest
	command []string
	within  time.Duration
	// stopped is when the traffic stopped, or zero.
	stopped time.Time
}

func (s *switchover) readArgs(cmd *cobra.Command, args []string) error {
	if at := cmd.ArgsLenAtDash(); 0 <= at && at <= len(args) {
		s.command = args[at:]
		args = args[:at]
		if len(s.command) == 0 {
			return errors.New("COMMAND is missing after --")
		}
	}
	switch changes := s.request.To != "" || s.request.Undo; {
	case len(args) > 1:
		return fmt.Errorf("expected one service, found %d arguments; put -- before the command", len(args))
	case s.request.Undo && len(s.command) > 0:
		return errors.New("--undo runs no command")
	case changes && len(args) == 0:
		return errors.New("SERVICE is missing")
	case !changes && (len(s.command) > 0 || s.request.Force):
		return errors.New("--to is missing: the region that becomes the primary")
	}
	return nil
}

func (s *switchover) run(ctx context.Context) error {
	if len(s.command) > 0 {
		if _, err := exec.LookPath(s.command[0]); err != nil {
			return fmt.Errorf("nothing was changed, because the command cannot be run: %w", err)
		}
	}
	before, err := s.look(ctx)
	if err != nil {
		return err
	}
	if before.GetState() == primary.Switching {
		s.Progress(fmt.Sprintf("a switch to %s has stopped the traffic for %s", before.GetSwitchingTo(), output.Rounded(before.GetStopped())))
	}
	if len(s.command) > 0 {
		s.request.Command = string(catalog.CommandRuns)
	}
	result, err := s.promote(ctx)
	if err == nil {
		err = s.finish(ctx, result, before.GetSwitchingTo() == "")
	}
	if err != nil {
		return s.withAdvice(ctx, err)
	}
	now := result.GetPrimary()
	if now.GetState() != primary.Serving {
		return fmt.Errorf("%s is the primary of %s, but no server there passes its check; start it", now.GetRegion(), now.GetService())
	}
	line := fmt.Sprintf("%s is the primary of %s, in term %d", now.GetRegion(), now.GetService(), now.GetTerm())
	if !s.stopped.IsZero() {
		result.Stopped = durationpb.New(time.Since(s.stopped))
		line += "; writes stopped for " + seconds(result.GetStopped())
	}
	if result.Command != nil {
		line += ", of which the command took " + seconds(result.GetCommand())
	} else if len(s.command) > 0 {
		line += "; the command was not run, because it was the primary already"
	}
	if old := before.GetRegion(); old != "" && old != now.GetRegion() {
		line += fmt.Sprintf("\nnext: make the server in %s a standby of the new primary", old)
	}
	return s.Print(result, output.Line("%s", line))
}

// finish runs the command, and waits for the end of the switch. It updates the result. isNew is false if the switch was resumed.
func (s *switchover) finish(ctx context.Context, result *primarypb.PromoteResponse, isNew bool) error {
	from := result.GetPrimary().GetRegion()
	to := result.GetPrimary().GetSwitchingTo()
	if to == "" {
		return nil
	}
	s.request.Command = ""
	s.request.Term = result.GetPrimary().GetTerm()
	if result.GetClosedConnections() {
		s.Progress("stopped the traffic, and closed the connections to " + from)
	} else {
		s.Progress("stopped the traffic")
	}
	for _, note := range result.GetNotes() {
		s.Progress("warning: " + note)
	}
	if len(s.command) > 0 {
		began := time.Now()
		if hasRun, err := s.runCommand(from, to); err != nil {
			if !hasRun && isNew && from != "" {
				s.request.Undo = true
			} else {
				s.request.Command = string(catalog.CommandFailed)
			}
			_, _ = s.promote(context.WithoutCancel(ctx)) // without this, the next operator needs --force
			return fmt.Errorf("the command has failed: %v", err)
		}
		result.Command = durationpb.New(time.Since(began))
		next, err := s.promote(ctx)
		if err != nil {
			return err
		}
		result.Primary = next.GetPrimary()
	}
	if result.GetPrimary().GetSwitchingTo() == to {
		s.Progress("waiting until a server in " + to + " passes its check")
	}
	for deadline := time.Now().Add(s.within); result.GetPrimary().GetSwitchingTo() == to; {
		if !wait.For(ctx, 20*time.Millisecond) || time.Now().After(deadline) {
			return fmt.Errorf("no server in %s has passed its check yet; it gets the traffic as soon as one does", to)
		}
		next, err := s.look(ctx)
		if err != nil {
			return err
		}
		result.Primary = next
	}
	if now := result.GetPrimary(); now.GetRegion() != to || now.GetSwitchingTo() != "" {
		return fmt.Errorf("another operator has ended the switch, and chosen %s", cmp.Or(now.GetSwitchingTo(), now.GetRegion()))
	}
	return nil
}

// runCommand leaves signals to the command, because one that is killed halfway could leave the database in any state. The command gets
// the process's own files, because a server that it starts would keep a pipe open.
func (s *switchover) runCommand(from, to string) (hasRun bool, err error) {
	command := exec.Command(s.command[0], s.command[1:]...)
	command.Env = append(os.Environ(), "FEDERATOR_FROM="+from, "FEDERATOR_TO="+to)
	command.Stdin = os.Stdin
	command.Stdout = os.Stderr // the standard output has only the result
	command.Stderr = os.Stderr
	err = command.Run()
	return command.Process != nil, err
}

// withAdvice adds how to go on to an error, if the switch that was asked for may be unfinished.
func (s *switchover) withAdvice(ctx context.Context, err error) error {
	now, lookErr := s.look(context.WithoutCancel(ctx))
	isOwn := s.request.Term != 0 || rpc.Reason(err) == "NOT_STOPPED"
	if !isOwn || lookErr == nil && now.GetSwitchingTo() != s.request.To {
		return err
	}
	s.Progress(fmt.Sprintf("the traffic stays stopped; check which database takes writes, and then run one of:\n"+
		"  federator promote %[1]s --to %[2]s\n  federator promote %[1]s --undo", s.request.Service, s.request.To))
	return err
}

func (s *switchover) promote(ctx context.Context) (*primarypb.PromoteResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	result, err := s.client.Promote(ctx, s.request)
	s.noteStop(result.GetPrimary())
	return result, err
}

func (s *switchover) look(ctx context.Context) (*primarypb.Primary, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	list, err := s.client.List(ctx, &primarypb.ListRequest{Service: s.request.Service})
	if err != nil {
		return nil, err
	}
	s.noteStop(list.GetPrimaries()[0])
	return list.GetPrimaries()[0], nil
}

func (s *switchover) noteStop(p *primarypb.Primary) {
	if s.stopped.IsZero() && p.GetStopped() != nil {
		s.stopped = time.Now().Add(-p.GetStopped().AsDuration())
	}
}

func seconds(d *durationpb.Duration) string { return fmt.Sprintf("%.1fs", d.AsDuration().Seconds()) }
