package identity

import (
	"context"
	"crypto"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/internal/host/accounts"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/peering/svid"
)

// svidFiles are the flags that select where a certificate is written, and which process is reloaded.
type svidFiles struct {
	dir, owner, reload, pidFile string
	renew, pkcs12               bool
}

func (s *svidFiles) flags(cmd *cobra.Command, defaultDir string) {
	f := cmd.Flags()
	f.StringVar(&s.dir, "out", defaultDir, "the directory to write to")
	f.BoolVar(&s.renew, "renew", false, "keep running, wait for the replicas, and renew each certificate halfway through its lifetime")
	f.BoolVar(&s.pkcs12, "pkcs12", false, "also write svid.p12 and bundle.p12 for the JVM, with the password "+svid.StorePassword)
	f.StringVar(&s.owner, "owner", "", "the user name or ID that owns the key file; requires root")
	f.StringVar(&s.reload, "reload", "", "a shell command to run after each new certificate")
	f.StringVar(&s.pidFile, "reload-pid-file", "", "send SIGHUP to the process ID in this file after each new certificate")
}

func (a *app) svidLog() *slog.Logger { return a.Logger(cli.Log{Level: "info", Format: "text"}) }

func newKeeper(log *slog.Logger) *svid.Keeper {
	return &svid.Keeper{Now: time.Now, Jitter: rand.Float64, Log: log, Retryable: retryable}
}

// svidKeeper returns a keeper for the flags. The caller must set its ID and Fetch.
func (a *app) svidKeeper(s svidFiles) (*svid.Keeper, error) {
	k := newKeeper(a.svidLog())
	k.Dir, k.Format.PKCS12 = s.dir, s.pkcs12
	if s.owner != "" {
		uid, err := accounts.UID(s.owner)
		if err != nil {
			return nil, usage.Errorf("--owner: %w", err)
		}
		k.Format.Owner = &svid.Owner{UID: uid}
	}
	switch {
	case s.reload != "" && s.pidFile != "":
		return nil, usage.Errorf("expected --reload or --reload-pid-file, found both")
	case s.reload != "":
		if _, err := os.Stat(shellPath); err != nil {
			return nil, usage.Errorf("--reload needs a shell: %w; in federator's own image use --reload-pid-file", err)
		}
		output := a.Err
		if s.renew { // a blocked standard error must not block the command
			output = a.Logs
		}
		k.Reload = func(ctx context.Context) error { return runReloadCommand(ctx, s.reload, output) }
	case s.pidFile != "":
		k.Reload = func(context.Context) error { return hangUp(s.pidFile) }
	}
	if s.renew {
		// Envoy can watch only a directory that exists. The keeper reports and retries a failure.
		_ = files.MakePublicDir(s.dir)
	}
	return k, nil
}

// keepSVID writes a certificate to a directory. With renew, it keeps renewing it until ctx ends.
func (a *app) keepSVID(ctx context.Context, k *svid.Keeper, renew bool) error {
	fetch := k.Fetch
	k.Fetch = func(ctx context.Context, key crypto.Signer) (svid.Fetched, error) {
		got, err := fetch(ctx, key)
		if err == nil {
			restoreEnvoySecrets(k.Dir)
		}
		return got, err
	}
	if renew {
		return k.Run(ctx)
	}
	got, err := k.Once(ctx)
	if err != nil {
		return err
	}
	return a.printSVID(k.ID.String(), k.Dir, got)
}

// restoreEnvoySecrets writes the missing SDS files, through which Envoy finds the certificate in dir. A reboot deletes them if
// dir is in /run. Existing files are kept, because they may name dir by the path at which Envoy sees it.
func restoreEnvoySecrets(dir string) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return
	}
	missing := (&bootstrap.Config{SVID: dir}).EnvoySecrets()
	maps.DeleteFunc(missing, func(name string, _ []byte) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	})
	_ = cli.WriteEnvoySecrets(dir, missing) // the keeper reports a directory that cannot be written
}

func (a *app) printSVID(id, dir string, got svid.Fetched) error {
	until := got.Leaf.NotAfter.UTC().Format(time.RFC3339)
	if a.MachineReadable() {
		fields := map[string]any{"id": id, "commonName": got.Leaf.Subject.CommonName, "notAfter": until, "directory": dir}
		if got.From != "" {
			fields["address"] = got.From
		}
		return a.PrintData(fields)
	}
	_, err := fmt.Fprintf(a.Out, "%s is valid until %s, in %s\n", id, until, dir)
	return err
}

func (a *app) svidCheckCmd() *cobra.Command {
	var dir string
	var minRemaining time.Duration
	cmd := &cobra.Command{
		Use: "check", Short: "Check that a directory contains a usable workload certificate", Args: usage.Args(cobra.NoArgs),
		Long: `Check a workload's certificate, for monitoring or a readiness probe. The command does not
contact an agent. It fails if:

  - the certificate is missing, lacks its key, or does not verify against the bundle
  - less than a third of its lifetime is left, which means that its renewal is overdue
  - its reload has not succeeded within a minute`,
		Example: `  federator svid check --svid /run/svid
  federator svid check --svid /run/svid --min-remaining 0s   # accept it until it expires`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var options svid.CheckOptions
			if minRemaining < 0 {
				return usage.Errorf("--min-remaining %s: expected 0s or more", minRemaining)
			} else if cmd.Flags().Changed("min-remaining") {
				options.MinRemaining = &minRemaining
			}
			leaf, err := options.Check(dir, time.Now())
			if err != nil {
				return err
			}
			if failure := svid.RenewalFailure(dir); failure != "" {
				a.Progress("warning: " + output.Sanitize(failure))
			}
			return a.printSVID(leaf.URIs[0].String(), dir, svid.Fetched{Leaf: leaf})
		},
	}
	cmd.Flags().StringVar(&dir, "svid", envoyprocess.DefaultSVID, "the directory of the workload's certificate")
	cmd.Flags().DurationVar(&minRemaining, "min-remaining", 0, "fail if the certificate expires sooner than this (default: a third of its lifetime)")
	return cmd
}
