package registrar

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

// atOneReplica limits the attempt to redeem a token at one address.
const atOneReplica = 8 * time.Second

// Enrollment is how a machine gets its credential.
type Enrollment struct {
	// Token is nil if the state directory has a credential already.
	Token *token.Token
	// TokenFile is the absolute path of the file that Token was read from, or "".
	TokenFile string
	// State is the directory of the machine's key.
	State string
	// Replicas are addresses to try before those in the token or in the state directory.
	Replicas []string
}

// Open loads the machine's credential, and redeems the token if it is new. It needs a replica only for that.
func (e Enrollment) Open(ctx context.Context) (*machinetoken.Machine, error) {
	t := e.Token
	if t != nil {
		unlock, err := lockState(ctx, e.State)
		if err != nil {
			return nil, fmt.Errorf("the directory for the machine's key: %w; choose another with --state", err)
		}
		defer unlock()
		// A random start spreads a group over the replicas, and lets the next attempt avoid one that hangs.
		redeemed, first := *t, rand.N(len(t.Addresses))
		redeemed.Addresses = slices.Concat(e.Replicas, t.Addresses[first:], t.Addresses[:first])
		t = &redeemed
	}
	m, err := machinetoken.OpenMachine(ctx, e.State, t, &enroll.Joiner{Now: time.Now, Timeout: atOneReplica})
	if err == nil && t != nil {
		recordTokenFile(e.State, e.TokenFile)
	}
	if err == nil && len(e.Replicas) > 0 {
		m.Prefer(e.Replicas)
	}
	return m, err
}

// lockState keeps programs that start together from creating different keys in one directory.
func lockState(ctx context.Context, dir string) (unlock func(), err error) {
	if err := files.MakePublicDir(filepath.Dir(filepath.Clean(dir))); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	// A file system without locks returns another error, and is used without.
	for errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		if !wait.For(ctx, 20*time.Millisecond) {
			return nil, errors.Join(ctx.Err(), f.Close())
		}
	}
	return func() { _ = f.Close() }, nil
}

// IsTemporary reports whether [Enrollment.Open] may succeed later without an operator's help on this machine.
func IsTemporary(err error) bool {
	if errors.Is(err, enroll.ErrMachineToken) || errors.Is(err, enroll.ErrInvalid) || errors.Is(err, machinetoken.ErrNoToken) {
		return false
	}
	_, isLocal := errors.AsType[*fs.PathError](err)
	return !isLocal && !errors.Is(err, machinetoken.ErrDamaged)
}
