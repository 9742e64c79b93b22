package cli

import (
	"fmt"
	"path/filepath"

	"github.com/federator/federator/internal/host/files"
)

// WriteEnvoySecrets writes the SDS files that point Envoy at its certificates to dir. secrets maps file names to contents.
func WriteEnvoySecrets(dir string, secrets map[string][]byte) error {
	if err := files.MakePublicDir(dir); err != nil {
		return err
	}
	for name, text := range secrets {
		if err := files.WriteIfChanged(filepath.Join(dir, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// SaveEnvoySecrets is [WriteEnvoySecrets] for a command with the flag --sds-dir. It tells the user the result.
func (a *App) SaveEnvoySecrets(dir string, secrets map[string][]byte) error {
	if err := WriteEnvoySecrets(dir, secrets); err != nil {
		return fmt.Errorf("%w; Envoy needs this file to follow renewals: pass a writable directory with --sds-dir", err)
	}
	a.Progress("Wrote envoy-svid.json and envoy-bundle.json to " + dir + "; Envoy needs them there.")
	return nil
}
