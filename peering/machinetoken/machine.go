package machinetoken

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
)

const stateFile = "machine.json"

// maxState limits the size of the state file, in bytes.
const maxState = 1 << 20

// ErrNoToken means that the directory has no credential, and no token was given.
var ErrNoToken = errors.New("no token was redeemed there")

// ErrDamaged marks the errors of a state directory that cannot be read.
var ErrDamaged = errors.New("the state directory cannot be read")

type damagedError struct{ error }

func (e damagedError) Unwrap() []error { return []error{e.error, ErrDamaged} }

// Machine is safe for concurrent use.
type Machine struct {
	// ID is that of its workload.
	ID identity.ID

	file   string
	joiner *enroll.Joiner

	mu    sync.Mutex
	known enroll.Machine
	kept  []string // see [Machine.Keep]
}

// Redeemed reports whether a directory may have a credential. One whose token was refused has only a key.
func Redeemed(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, stateFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// OpenMachine loads the credential in dir. If t is a token that dir has not used yet, it redeems it
// first. The same command line thus works for the first start and for later ones.
func OpenMachine(ctx context.Context, dir string, t *token.Token, joiner *enroll.Joiner) (*Machine, error) {
	m := &Machine{file: filepath.Join(dir, stateFile), joiner: joiner}
	text, err := files.Read(m.file, maxState)
	if err == nil {
		err = files.DecodeJSON(text, &m.known)
	}
	redeem := t != nil && (err != nil || t.ID != m.known.TokenID)
	switch {
	case redeem:
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s: %w", dir, ErrNoToken)
	case err != nil:
		return nil, damagedError{fmt.Errorf("%s: %w; check that this user may read it; %s; only if it is damaged, join with a new token",
			m.file, err, files.RepairAdvice)}
	}
	// Only dir itself is private. Its parents may also hold the workload's files or socket.
	if err := files.MakePublicDir(filepath.Dir(filepath.Clean(dir))); err != nil {
		return nil, err
	}
	// The key is on disk before the token is spent on it.
	source, err := identity.OpenSource(dir)
	if err != nil {
		return nil, damagedError{err}
	}
	m.known.Key = source.Signer()
	if redeem {
		if m.known, err = joiner.Redeem(ctx, *t, source.Signer()); err == nil {
			err = m.save(m.known)
		}
	}
	namespace, account, _ := strings.Cut(m.known.Workload, "/")
	m.ID = identity.WorkloadID(m.known.TrustDomain, namespace, account)
	return m, err
}

// Fetch requests a certificate for key.
func (m *Machine) Fetch(ctx context.Context, key crypto.Signer) (*enroll.SVID, error) {
	m.mu.Lock()
	known := m.known
	m.mu.Unlock()
	got, err := m.joiner.MachineSVID(ctx, &known, m.ID, key)
	if err != nil {
		return nil, err
	}
	m.update(known)
	return got, nil
}

// UseForSidecar makes [Machine.Fetch] request certificates that live as long as those of a pod's sidecar.
func (m *Machine) UseForSidecar() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.Sidecar = true
}

// Refresh asks a replica for the current addresses and pins of the region.
func (m *Machine) Refresh(ctx context.Context) error {
	m.mu.Lock()
	known := m.known
	m.mu.Unlock()
	if err := m.joiner.Refresh(ctx, &known); err != nil {
		return err
	}
	m.update(known)
	return nil
}

func (m *Machine) update(known enroll.Machine) {
	m.mu.Lock()
	defer m.mu.Unlock()
	known.Addresses = m.withKept(known.Addresses)
	known.Sidecar = m.known.Sidecar // it may have been set during the call
	m.known = known
	_ = m.save(known) // the pins on disk lead to later roots too, so a full disk stops no renewal
}

// Scope returns what the machine's token lets it register. The replicas enforce it.
func (m *Machine) Scope() (scope Scope) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if json.Unmarshal(m.known.Scope, &scope) != nil {
		return Scope{}
	}
	return scope
}

// Learn replaces the addresses of the replicas, and stores them for the next start.
func (m *Machine) Learn(addresses []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known.Addresses = m.withKept(addresses)
	_ = m.save(m.known) // a full disk must not stop the machine
}

// Keep makes the machine remember addresses whatever the replicas report. An operator's DNS name may be all that
// leads to them after they have moved.
func (m *Machine) Keep(addresses []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept = slices.Clone(addresses)
	m.known.Addresses = m.withKept(m.known.Addresses)
}

// Prefer makes the machine try addresses first, and keep them.
func (m *Machine) Prefer(addresses []string) {
	known := slices.DeleteFunc(slices.Clone(m.Replicas().Addresses), func(a string) bool { return slices.Contains(addresses, a) })
	m.Keep(addresses)
	m.Learn(slices.Concat(addresses, known))
}

func (m *Machine) withKept(addresses []string) []string {
	addresses = slices.Clone(addresses)
	for _, address := range m.kept {
		addresses = lists.AppendNew(addresses, address)
	}
	return addresses
}

// Replicas returns the last known replicas of the machine's region.
func (m *Machine) Replicas() enroll.Replicas {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.known.Replicas
}

// Prove answers a replica's challenge with the machine's key; see [Prove].
func (m *Machine) Prove(challenge []byte) (Proof, error) {
	m.mu.Lock()
	known := m.known
	m.mu.Unlock()
	return Prove(known, challenge)
}

// Rotate moves the first replica address to the end, so that the next call begins with another one.
func (m *Machine) Rotate() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if all := m.known.Addresses; len(all) > 1 {
		m.known.Addresses = slices.Concat(all[1:], all[:1])
	}
}

func (m *Machine) save(known enroll.Machine) error {
	text, err := json.Marshal(known)
	if err != nil {
		return err
	}
	return files.WriteIfChanged(m.file, text, 0o600)
}
