package machine

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/machine/registrar"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

// enrollment finds the machine's token, and the state directory with the key for which the token is redeemed. The token file may
// be deleted after that. Errors never quote the value of --join, which may be a mistyped secret.
func (a *app) enrollment(f *sharedFlags, log *slog.Logger) (registrar.Enrollment, error) {
	e := registrar.Enrollment{State: cmp.Or(f.state, a.Env(stateVariable)), Replicas: f.agents}
	source := cmp.Or(strings.TrimSpace(f.join), strings.TrimSpace(a.Env(joinVariable)), defaultTokenFile)
	t, tokenErr := token.Load(source, a.In)
	_, statErr := os.Stat(source)
	path, err := filepath.Abs(source)
	if err != nil { // the working directory was deleted
		path = source
	}
	neitherTokenNorFile := errors.Is(tokenErr, token.ErrGarbage) && errors.Is(statErr, fs.ErrNotExist)
	switch {
	case source != cli.StandardStream && neitherTokenNorFile:
		e.State, err = a.stateWithoutToken(e.State, path, log)
		return e, explainNoToken(err)
	case tokenErr != nil:
		return e, usage.Errorf("the machine's token: %w", tokenErr)
	}
	e.Token = &t
	if source != cli.StandardStream && statErr == nil {
		e.TokenFile = path
	}
	if e.State != "" {
		return e, nil
	}
	e.State, err = registrar.StateBelow(a.stateBase(), e.Token)
	return e, err
}

// stateWithoutToken returns the state directory when the token file at path does not exist. A directory records its token's file,
// which tells a deleted file from a mistyped name. stateDir is the value of --state, or "".
func (a *app) stateWithoutToken(stateDir, path string, log *slog.Logger) (string, error) {
	const missing = "--join or $" + joinVariable + " is not a token, and no file has that name"
	if stateDir != "" {
		switch recorded, known := registrar.TokenFileOf(stateDir); {
		case path == defaultTokenFile: // no token was named, so the key alone is enough
		case !known: // the directory does not record its token file
			log.Warn("the token's file does not exist; using the key in the state directory", "state", stateDir)
		case recorded != path:
			return "", usage.Errorf("%s. The key in %s belongs to a token from elsewhere; correct the name, or omit it to use that key",
				missing, stateDir)
		}
		return stateDir, nil
	}
	states, err := registrar.StatesOfFile(a.stateBase(), path)
	switch {
	case err != nil:
		return "", err
	case len(states) == 1:
		return states[0], nil
	case path == defaultTokenFile:
		return registrar.StateBelow(a.stateBase(), nil) // no token was named, so use the only directory that exists
	}
	return "", usage.Errorf("%s; correct the name. If the file was deleted after its use, pass its directory below %s with --state instead",
		missing, a.stateBase())
}

// stateBase returns the parent of the default state directories. Each token has its own directory there.
func (a *app) stateBase() string {
	home := a.Env("HOME")
	if os.Geteuid() == 0 || home == "" && a.Env("XDG_STATE_HOME") == "" {
		return defaultStateDir
	}
	return filepath.Join(cmp.Or(a.Env("XDG_STATE_HOME"), filepath.Join(home, ".local", "state")), "federator-machine")
}

func explainNoToken(err error) error {
	if !errors.Is(err, machinetoken.ErrNoToken) {
		return err
	}
	return usage.Errorf("this machine has no token (%w). Create one on a replica with "+
		`"federator svid token create NAMESPACE/ACCOUNT --service NAMESPACE/NAME --cidr CIDR", and save it as %s, or pass its file with --join`,
		err, defaultTokenFile)
}
