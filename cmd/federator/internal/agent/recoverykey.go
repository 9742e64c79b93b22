package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/replica"
)

func (a *app) recoveryKeyCmd() *cobra.Command {
	return &cobra.Command{
		Use: "recovery-key FILE", Short: "Create a recovery key for a future trust domain", Args: usage.Args(cobra.ExactArgs(1)),
		Long: `Create a recovery key in a new file (mode 0600), and print its public key: the recovery
recipient. Pass the recipient to init or install, so that the private key never leaves
this machine. If FILE is -, the key goes to standard output and the recipient to
standard error.`,
		Example: `  federator recovery-key recovery.key
  federator init --recovery-recipient age1... --trust-domain acme.example --region us-west --cluster west-1`,
		RunE: func(_ *cobra.Command, args []string) error {
			if args[0] == cli.StandardStream {
				return a.printNewRecoveryKey()
			}
			recipient, err := SaveRecoveryKey(args[0])
			if err != nil {
				return err
			}
			if a.MachineReadable() {
				return a.PrintData(map[string]any{"recoveryRecipient": recipient, "file": args[0]})
			}
			_, err = fmt.Fprintln(a.Out, recipient)
			return err
		},
	}
}

// printNewRecoveryKey writes a new key to standard output and its public key to standard error.
func (a *app) printNewRecoveryKey() error {
	key, recipient, err := replica.NewRecoveryKey()
	if err != nil {
		return err
	}
	a.Progress("recovery recipient: " + recipient)
	return a.PrintResult(map[string]any{"recoveryRecipient": recipient, "recoveryKey": key}, key)
}

// SaveRecoveryKey writes a new key to a new file, and returns its public key. It removes the file if the write fails.
func SaveRecoveryKey(path string) (recipient string, err error) {
	key, recipient, err := replica.NewRecoveryKey()
	if err != nil {
		return "", err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", fmt.Errorf("recovery key file: %w", err)
	}
	_, err = fmt.Fprintln(file, key)
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return "", errors.Join(fmt.Errorf("recovery key file: %w", err), os.Remove(path))
	}
	return recipient, nil
}

// RecipientIn returns the public key of the recovery key in a file or on standard input.
// It returns "" if the file does not exist.
func RecipientIn(a *cli.App, path string) (string, error) {
	text, err := a.ReadKey(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil:
		return "", fmt.Errorf("recovery key file: %w", err)
	}
	key, err := identity.ParseSealKey(strings.TrimSpace(text))
	if err != nil {
		return "", fmt.Errorf("recovery key file %s: expected a key of federator recovery-key: %w", path, err)
	}
	return key.Recipient(), nil
}
