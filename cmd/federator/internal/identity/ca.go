package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
)

func (a *app) caCmd() *cobra.Command {
	cmd := usage.Parent("ca", "Inspect, rotate and recover the certificate authorities")
	cmd.AddCommand(a.caStatusCmd(), a.caRotateCmd(), a.caTaintCmd(), a.caKeepCmd(), a.caHandoverCmd(), a.caTakeoverCmd(),
		a.caRecipientCmd(), a.caSetCmd(),
		a.caPauseOrResumeCmd("pause", "Pause rotations, except for keys that are tainted or about to expire",
			"rotations are paused, except for keys that are tainted or in the last third of their lifetime"),
		a.caPauseOrResumeCmd("resume", "Resume paused rotations", "rotations are resumed"))
	cmd.AddCommand(a.upstreamCommands()...)
	return cmd
}

// caChange is a command that shows its plan, asks for confirmation, and then changes the CAs.
type caChange struct {
	*cobra.Command
	request   *pb.ChangeCARequest
	confirmed bool
	keyFile   string
}

// caChange returns a command whose action is the first word of use. If levels are given, the
// command requires one of them as its argument.
func (a *app) caChange(use, short string, levels ...string) *caChange {
	c := &caChange{Command: &cobra.Command{Use: use, Short: short, Args: usage.Args(cobra.NoArgs), ValidArgs: levels}}
	c.request = &pb.ChangeCARequest{Action: c.Name()}
	if len(levels) > 0 {
		c.Args = usage.Args(func(_ *cobra.Command, args []string) error {
			if len(args) != 1 || !slices.Contains(levels, args[0]) {
				return fmt.Errorf("expected one of %s, found %q", strings.Join(levels, ", "), strings.Join(args, " "))
			}
			return nil
		})
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		c.request.Level = strings.Join(args, "") // there is at most one argument
		return a.changeCA(cmd.Context(), c)
	}
	c.Flags().BoolVar(&c.confirmed, "yes", false, "do not ask for confirmation")
	c.Flags().BoolVar(&c.request.DryRun, "dry-run", false, "show the plan without changing anything")
	return c
}

func (c *caChange) addSkipWaitFlags() {
	c.Flags().StringSliceVar(&c.request.Without, "without", nil, "do not wait for unreachable or outdated replicas in these regions")
	c.Flags().BoolVar(&c.request.WithoutWorkloads, "without-workloads", false, "do not wait for the certificates of workloads and operators to expire; for jwt, do not wait for cached bundles")
}

func (a *app) changeCA(ctx context.Context, c *caChange) error {
	planOnly := c.request.GetDryRun()
	answer, err := a.planAndChangeCA(ctx, c)
	switch {
	case err != nil || planOnly:
		return err
	case c.request.GetAction() == "taint":
		return a.Print(answer, output.Line("the rotation continues in the background, and the stolen key is trusted until it finishes; to see what it waits for: federator check"))
	}
	return a.Print(answer, output.Line("the change continues in the background; follow it with: federator ca status"))
}

// planAndChangeCA prints the plan of a change. Unless this is a dry run, it then asks for confirmation and makes the change.
func (a *app) planAndChangeCA(ctx context.Context, c *caChange) (*pb.ChangeCAResponse, error) {
	var answer *pb.ChangeCAResponse
	ask := func(ctx context.Context, agent pb.OperatorClient) (err error) {
		answer, err = agent.ChangeCA(ctx, c.request)
		return err
	}
	planOnly := c.request.GetDryRun()
	c.request.DryRun = true // the first call only gets the plan
	if err := a.Call(ctx, ask); err != nil {
		return nil, err
	}
	// The agent sends the spare root's encrypted key if the change needs it. A dry run decrypts it only to test --key-file.
	if sealed := answer.GetSealedSpare(); len(sealed) > 0 && (!planOnly || c.keyFile != "") {
		key, err := a.openSpare(sealed, c.keyFile)
		if err != nil {
			return nil, err
		}
		defer clear(key)
		c.request.SpareKey = key
	}
	plan := strings.Join(answer.GetPlan(), "\n")
	answer.SealedSpare = nil // keeps the encrypted key out of JSON output
	if planOnly {
		return answer, a.Print(answer, output.Line("%s", plan))
	}
	fmt.Fprintln(output.SafeWriter(a.Err), plan)
	if err := a.Confirm(c.confirmed, "Continue?"); err != nil {
		return nil, err
	}
	c.request.DryRun = false
	err := a.Call(ctx, ask)
	return answer, err
}

// openSpare decrypts the spare root's key locally, so that the recovery key is never sent.
// The spare root replaces a stolen or lost root. Every region stores its key, encrypted (sealed) with the recovery key.
func (a *app) openSpare(sealed []byte, keyFile string) ([]byte, error) {
	if keyFile == "" {
		return nil, usage.Errorf("this requires the recovery key that init printed; pass its file with --key-file")
	}
	recovery, err := a.readSealKey(keyFile)
	if err != nil {
		return nil, err
	}
	key, err := identity.Unseal(sealed, recovery)
	if errors.Is(err, identity.ErrNotRecipient) {
		return nil, fmt.Errorf("%s: expected the recovery key that init printed for this trust domain, found the key of %s; nothing was changed", keyFile, recovery.Recipient())
	}
	return key, err
}

func (a *app) readSealKey(file string) (*identity.SealKey, error) {
	text, err := a.ReadKey(file)
	if err != nil {
		return nil, err
	}
	key, err := identity.ParseSealKey(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return key, nil
}

func (a *app) caRotateCmd() *cobra.Command {
	c := a.caChange("rotate root|intermediate|leaf|jwt", "Rotate keys now, or unblock a rotation in progress", "root", "intermediate", "leaf", "jwt")
	c.Long = `Rotate the root, the regions' CAs (intermediate), the replicas' keys (leaf) or the JWT keys
ahead of schedule. Each step waits until every region has acknowledged it, so that no
connection fails. To unblock a rotation that waits for an unreachable region, pass --without.`
	c.Example = "  federator ca rotate intermediate --region us-west\n  federator ca rotate root --without asia-east"
	c.Flags().StringVar(&c.request.Region, "region", "", "rotate only this region's keys (default: all)")
	c.addSkipWaitFlags()
	return c.Command
}

func (a *app) caTaintCmd() *cobra.Command {
	c := a.caChange("taint root|intermediate", "Replace a stolen key, and then stop trusting it", "root", "intermediate")
	c.Long = `Replace a stolen key and revoke it. A region's CA stays trusted until every replica has
acknowledged its successor; --without skips replicas that do not answer.

Tokens, operators and replicas that were created with an operator certificate of the tainted CA
are revoked too. Run with --dry-run to see which.`
	c.Example = "  federator ca taint intermediate --region us-west\n  federator ca taint root --key-file recovery.key"
	c.Flags().StringVar(&c.request.Region, "region", "", "the region whose CA was stolen")
	c.Flags().StringVar(&c.keyFile, "key-file", "", "the file of the recovery key; required to taint the root")
	c.Flags().Var(daysDuration{&c.request.Since}, "since", "revoke the credentials that the CA's operators created within this period, such as 36h (default: all that they created under a CA that is still trusted)")
	c.addSkipWaitFlags()
	c.PreRunE = func(_ *cobra.Command, args []string) error {
		needsRegion, hasRegion := args[0] == "intermediate", c.request.GetRegion() != ""
		if needsRegion != hasRegion {
			return usage.Errorf("tainting an intermediate requires --region REGION, and tainting the root does not accept it")
		}
		if since := c.request.GetSince(); since != nil && (args[0] == "root" || since.AsDuration() == 0) {
			return usage.Errorf("--since requires intermediate, and a period longer than 0")
		}
		return nil
	}
	return c.Command
}

func (a *app) caKeepCmd() *cobra.Command {
	cmd := a.Ask("keep CREDENTIAL...", "Exempt credentials that you recognize from a taint or a suspension", cobra.MinimumNArgs(1),
		func(ctx context.Context, agent pb.OperatorClient, args []string) (proto.Message, output.Show, error) {
			r, err := agent.ChangeCA(ctx, &pb.ChangeCARequest{Action: "keep", Credentials: args})
			return r, output.Line("%s", strings.Join(r.GetPlan(), "\n")), err
		})
	cmd.Long = `Record the caller as the creator of credentials. That ends their suspension after the deletion
of their original creator, and a taint of that creator's CA does not revoke them. Use the names
that ca taint --dry-run and check print.`
	cmd.Example = "  federator ca keep replica/eu-central/eu-central-2 operator/ci"
	return cmd
}

func (a *app) caTakeoverCmd() *cobra.Command {
	c := a.caChange("takeover", "Make this region the authority after the authority region is lost")
	c.Long = `Make the agent's region the authority region, after the previous one is permanently lost.
The command activates the spare root, which every region stores encrypted with the recovery
key. The recovery key does not leave this machine. For a planned move, use ca handover.`
	c.Example = "  federator ca takeover --key-file recovery.key"
	c.Flags().StringVar(&c.keyFile, "key-file", "", "the file of the recovery key")
	c.Flags().BoolVar(&c.request.Force, "force", false, "take over even if the current authority region is reachable")
	return c.Command
}

func (a *app) caSetCmd() *cobra.Command {
	c := a.caChange("set", "Set certificate lifetimes, the JWT issuer and blocked rotation windows")
	c.Long = `Set lifetimes and rotation settings for the whole federation. Write durations like 90d or
12h, or 0 to unset a value. Unset values are derived from the others. Each level's lifetime
must be at least six times that of the level below it.`
	c.Example = `  federator ca set --intermediate 30d --blocked "fri,sat,sun 00:00-00:00"`
	s := &pb.CASettings{}
	c.request.Settings = s
	c.Flags().Var(daysDuration{&s.Root}, "root", "the lifetime of a root, which is rotated halfway through it (usually 365d)")
	c.Flags().Var(daysDuration{&s.Intermediate}, "intermediate", "the lifetime of a region's CA (usually 60d)")
	c.Flags().Var(daysDuration{&s.Every}, "every", "the rotation interval of the regions' CAs, the replicas' keys and the gossip key (usually 14d)")
	c.Flags().Var(daysDuration{&s.Leaf}, "leaf", "the lifetime of a replica's certificate; overrides leafLifetime")
	c.Flags().Var(daysDuration{&s.Workload}, "workload", "the lifetime of a pod's certificate, and the maximum for other workloads; overrides svidLifetime")
	c.Flags().Var(daysDuration{&s.Refresh}, "refresh", "how often consumers of the bundle should fetch it (usually 5m)")
	c.Flags().StringVar(&s.Issuer, "issuer", "", "the https URL in the issuer claim of JWT SVIDs, or none")
	c.Flags().StringArrayVar(&s.Blocked, "blocked", nil, `a window in which scheduled rotations pause: "[DAY,DAY ]HH:MM-HH:MM" in UTC, or FROM/TO in RFC 3339; repeatable; none removes all windows`)
	c.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if proto.Size(s) == 0 {
			return usage.Errorf("no setting was given; see %s --help", cmd.CommandPath())
		}
		return nil
	}
	return c.Command
}

// daysDuration is a duration flag that also accepts days, as in 1d12h.
type daysDuration struct{ target **durationpb.Duration }

func (f daysDuration) Type() string { return "lifetime" }

func (f daysDuration) String() string {
	if *f.target == nil {
		return ""
	}
	return brief.Span((*f.target).AsDuration())
}

func (f daysDuration) Set(text string) error {
	days, rest, ok := strings.Cut(text, "d")
	if !ok {
		days, rest = "0", text
	} else if rest == "" {
		rest = "0"
	}
	n, daysErr := strconv.ParseUint(days, 10, 15) // 15 bits of days fit in a time.Duration
	d, err := time.ParseDuration(rest)
	d += time.Duration(n) * brief.Day
	if daysErr != nil || err != nil || d < 0 || strings.HasPrefix(rest, "-") {
		return errors.New("expected a duration such as 365d, 36h or 1d12h")
	}
	*f.target = durationpb.New(d)
	return nil
}

func (a *app) caPauseOrResumeCmd(action, short, done string) *cobra.Command {
	return a.Ask(action, short, cobra.NoArgs, func(ctx context.Context, agent pb.OperatorClient, _ []string) (proto.Message, output.Show, error) {
		r, err := agent.ChangeCA(ctx, &pb.ChangeCARequest{Action: action})
		return r, output.Line("%s", done), err
	})
}
