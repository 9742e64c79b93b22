package registrar

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

// A token's file may be deleted once it is redeemed, and the command line must still work then. A mistyped name looks
// the same. To tell them apart, each state directory records the file from which its token was last read.
const (
	tokenFileRecord = "token-file"
	maxPath         = 4096
)

// TokenFileOf returns the file from which the token of a state directory was read, or "" if it came from no file.
// A directory of an earlier release has no record.
func TokenFileOf(state string) (path string, recorded bool) {
	text, err := files.Read(filepath.Join(state, tokenFileRecord), maxPath)
	return string(text), err == nil
}

func recordTokenFile(state, path string) {
	// Without the record, a start fails only if the token's file is gone, and says what to do.
	_ = files.WriteIfChanged(filepath.Join(state, tokenFileRecord), []byte(path), 0o600)
}

// StatesOfFile returns the state directories below a base directory whose tokens were read from a file.
func StatesOfFile(base, path string) ([]string, error) {
	states, err := statesBelow(base)
	return slices.DeleteFunc(states, func(state string) bool {
		recorded, _ := TokenFileOf(state)
		return recorded != path
	}), err
}

// StateBelow returns the state directory for a token below a base directory. Each token has its own, so that
// programs with different tokens can run on one machine. Without a token, there must be exactly one.
func StateBelow(base string, t *token.Token) (string, error) {
	if t != nil {
		return filepath.Join(base, t.ID), nil
	}
	states, err := statesBelow(base)
	switch {
	case err != nil:
		return "", err
	case len(states) == 0:
		return "", fmt.Errorf("%s: %w", base, machinetoken.ErrNoToken)
	case len(states) > 1:
		return "", fmt.Errorf("%s has the keys of %d tokens; choose one with --join, or pass one of these with --state: %s",
			base, len(states), strings.Join(states, ", "))
	}
	return states[0], nil
}

func statesBelow(base string) (states []string, err error) {
	entries, err := os.ReadDir(base)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if state := filepath.Join(base, e.Name()); e.IsDir() && token.ValidID(e.Name()) && machinetoken.Redeemed(state) {
			states = append(states, state)
		}
	}
	return states, nil
}
