package agent

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
)

func (a *app) debugCmd() *cobra.Command {
	profile := 10 * time.Second
	cmd := &cobra.Command{
		Use:   "debug [FILE]",
		Short: "Write a support bundle",
		Long: `Write a support bundle: a tar.gz archive with the status, checks, configuration,
objects, metrics and profiles of one replica. Attach it to a bug report.

The bundle holds no key, token or password. It does hold the names and addresses of
your regions, services and operators, so read it before you share it.`,
		Example: `  federator debug
  federator debug us-west.tar.gz --context us-west --cpu-profile 30s`,
		Args: usage.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := "federator-debug-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
			if len(args) > 0 {
				path = args[0]
			}
			return a.writeBundle(cmd.Context(), path, profile)
		},
	}
	cmd.Flags().DurationVar(&profile, "cpu-profile", profile, "how long to profile the replica's CPU use, or 0 to skip that")
	usage.Within(cmd, "cpu-profile", &profile, 0, 5*time.Minute)
	return cmd
}

// bundleResult is what "federator debug" prints as JSON.
type bundleResult struct {
	File string `json:"file"`
	// Missing says which parts could not be collected, and why.
	Missing []string `json:"missing"`
}

func (a *app) writeBundle(ctx context.Context, path string, profile time.Duration) (err error) {
	if path == "-" {
		return usage.Errorf("expected the name of a file; the bundle is not written to standard output")
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists already; choose another name", path)
	} else if err != nil {
		return err
	}
	var archive bytes.Buffer
	missing, err := a.collectBundle(ctx, &archive, profile)
	if err == nil {
		_, err = archive.WriteTo(file)
	}
	if err = cmp.Or(err, file.Close()); err != nil {
		_ = os.Remove(path) // it was created above
		return err
	}
	for _, reason := range missing {
		a.Progress("not collected: " + reason)
	}
	return a.PrintResult(bundleResult{path, missing}, "Wrote "+path+". It has no logs; add those of journalctl or kubectl logs if you need them.")
}

// collectBundle writes the archive. A part that fails is listed in the archive instead, because a bundle is most needed when
// the replica is unhealthy.
func (a *app) collectBundle(ctx context.Context, to *bytes.Buffer, profile time.Duration) (missing []string, err error) {
	missing = []string{}
	compressed := gzip.NewWriter(to)
	archive := tar.NewWriter(compressed)
	add := func(name string, content []byte) {
		// Writes to a buffer cannot fail, and Close reports an invalid header.
		_ = archive.WriteHeader(&tar.Header{Name: "federator-debug/" + name, Size: int64(len(content)), Mode: 0o600, ModTime: time.Now()})
		_, _ = archive.Write(content)
	}
	dialCtx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	err = a.Dial(dialCtx, func(conn grpc.ClientConnInterface) error {
		if _, err := pb.NewOperatorClient(conn).Version(dialCtx, &pb.VersionRequest{}); err != nil {
			return err
		}
		for _, part := range bundleParts(conn, profile) {
			if part.extraTime > 0 {
				a.Progress(fmt.Sprintf("profiling the CPU for %s", part.extraTime))
			}
			if content, err := part.collect(ctx, a.Timeout); err != nil {
				missing = append(missing, redactText(fmt.Sprintf("%s: %v", part.name, a.Connection.Explain(err))))
			} else if content != nil {
				add(part.name, content)
			}
		}
		return ctx.Err()
	})
	if len(missing) > 0 {
		add("missing.txt", []byte(strings.Join(missing, "\n")+"\n"))
	}
	return missing, cmp.Or(err, archive.Close(), compressed.Close())
}
