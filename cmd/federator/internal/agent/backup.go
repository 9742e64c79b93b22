package agent

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica"
)

func (a *app) backupCmd() *cobra.Command {
	request := &pb.BackupRequest{}
	var verify bool
	var keyFile string
	cmd := &cobra.Command{
		Use: "backup FILE", Short: "Save the region's state to a file, or verify such a file", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Save the region's state to a new file, or to standard output if FILE is -. The state and
the keys are encrypted to the recovery key, and to each --recipient. To restore it on a new
machine, you need one of these keys.

With --verify, read the existing backup FILE instead, and fail if it cannot be restored on a
new machine. That needs no agent, and changes nothing. With --key-file, also decrypt it.`,
		Example: "  federator backup us-west.backup\n  federator backup us-west.backup --verify --key-file recovery.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			if verify {
				return a.verifyBackup(args[0], keyFile)
			}
			if keyFile != "" {
				return usage.Errorf("--key-file requires --verify; taking a backup needs no key")
			}
			if args[0] == cli.StandardStream && cli.IsTerminal(a.Out) {
				return usage.Errorf("a backup is binary data; redirect standard output, or pass a file name")
			}
			if args[0] == cli.StandardStream {
				_, err := a.fetchBackup(cmd.Context(), request, a.Out)
				return err
			}
			region, err := a.saveBackup(cmd.Context(), request, args[0])
			if err != nil {
				return err
			}
			return a.Print(region, output.Line("saved the state of region %s to %s", region.GetName(), args[0]))
		},
	}
	cmd.Flags().StringSliceVar(&request.Recipients, "recipient", nil, "age public key that can decrypt the backup, in addition to the recovery key; repeatable")
	cmd.Flags().BoolVar(&verify, "verify", false, "check an existing backup without restoring it")
	cmd.Flags().StringVar(&keyFile, "key-file", "", "with --verify, the file of the recovery key or of another recipient's key")
	usage.Exclusive(cmd, "recipient", "verify")
	return cmd
}

// fetchBackup asks the agent for a backup, and writes it to w.
func (a *app) fetchBackup(ctx context.Context, request *pb.BackupRequest, w io.Writer) (region *pb.Region, err error) {
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		stream, err := agent.Backup(ctx, request)
		if err != nil {
			return err
		}
		var header []byte // collects the backup's first line, a JSON header
		receive := func() (*pb.BackupResponse, error) {
			part, err := stream.Recv()
			if !bytes.Contains(header, []byte("\n")) && len(header) < maxBackupHeader {
				header = append(header, part.GetData()...)
				err = cmp.Or(err, requireKeys(header))
			}
			return part, err
		}
		region, err = copyBackup(receive, w)
		return err
	})
	return region, err
}

// maxBackupHeader limits how much of a backup is searched for its first line.
const maxBackupHeader = 8 << 20

// requireKeys fails if these bytes have the header of a backup that cannot be restored on a new machine.
func requireKeys(beginning []byte) error {
	var header struct{ Keys, WhyNoKeys string }
	if json.NewDecoder(bytes.NewReader(beginning)).Decode(&header) != nil || header.Keys != "" {
		return nil
	}
	return fmt.Errorf("no backup was saved, because it would hold no keys, and could not be restored on a new machine: %s\n"+
		"take it on a voter with --recipient; to print the recovery key's recipient: federator ca recipient --key-file RECOVERY-KEY",
		header.WhyNoKeys)
}

// verifyBackup checks a backup, and prints what it holds.
func (a *app) verifyBackup(path, keyFile string) error {
	if path == cli.StandardStream && keyFile == cli.StandardStream {
		return usage.Errorf("only one of FILE and --key-file can be standard input")
	}
	key, err := a.ReadKey(keyFile)
	if err != nil {
		return err
	}
	backup, err := a.Open(path)
	if err != nil {
		return err
	}
	defer backup.Close()
	m, recipients, err := replica.VerifyBackup(backup, key)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	keyNote := "the key in " + keyFile + " decrypts its secrets, so it can be restored on a new machine"
	if keyFile == "" {
		keyNote = "it is encrypted to " + cmp.Or(strings.Join(recipients, ", "), "recipients that it does not name") +
			"; to verify its content too, pass --key-file"
	}
	result := map[string]any{
		"trustDomain": m.TrustDomain, "region": m.Region, "taken": m.Taken, "recipients": recipients, "secretsVerified": keyFile != "",
	}
	return a.PrintResult(result, fmt.Sprintf("%s is a complete backup of region %s of %s, taken at %s\n%s",
		path, m.Region, m.TrustDomain, m.Taken.Format(time.RFC3339), keyNote))
}

// saveBackup creates the file before it asks the agent, and removes it again unless the backup is complete.
func (a *app) saveBackup(ctx context.Context, request *pb.BackupRequest, path string) (*pb.Region, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	region, err := a.fetchBackup(ctx, request, f)
	if err == nil {
		err = f.Sync()
	}
	closeErr := f.Close()
	if err == nil {
		err = closeErr
	}
	if err != nil {
		_ = os.Remove(path) // the error that caused the failure is reported instead
		return nil, err
	}
	return region, nil
}

func copyBackup(next func() (*pb.BackupResponse, error), w io.Writer) (*pb.Region, error) {
	region, digest := &pb.Region{}, sha256.New()
	for {
		part, err := next()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the backup was cut short; try again")
		}
		if err != nil {
			return nil, err
		}
		if part.GetRegion() != nil {
			region = part.GetRegion()
		}
		if _, err := io.MultiWriter(w, digest).Write(part.GetData()); err != nil {
			return nil, err
		}
		if len(part.GetSha256()) > 0 { // only the last part has the digest
			return region, checkDigest(part.GetSha256(), digest)
		}
	}
}

func checkDigest(want []byte, digest hash.Hash) error {
	if got := digest.Sum(nil); string(got) != string(want) {
		return fmt.Errorf("the backup is damaged: expected SHA-256 %x, found %x; try again", want, got)
	}
	return nil
}
