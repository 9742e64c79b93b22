package superseded

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
)

const (
	// maxKept limits the lists that a replica keeps.
	maxKept = 8
	// reportFor is how long check reports an overruled revocation.
	reportFor = 7 * 24 * time.Hour
)

// Signed is a trust list with its lineage, as their root signed them. The lineage may be missing.
type Signed struct {
	List    []byte `json:"list"`
	Lineage []byte `json:"lineage,omitempty"`
}

func (s Signed) equal(o Signed) bool {
	return bytes.Equal(s.List, o.List) && bytes.Equal(s.Lineage, o.Lineage)
}

// Pending is a superseded list whose decisions the authority region has not repeated yet.
type Pending struct {
	Signed
	Loss  Loss // the decisions, such as revocations, that the current list lacks
	Since time.Time
}

// Overruled is a revocation that this replica once enforced, and that is no longer in effect.
type Overruled struct {
	identity.Revocation
	Since time.Time `json:"since"`
}

type keptList struct {
	Signed
	Since time.Time `json:"since"`
	// WasInEffect is false if another replica has only offered the list.
	WasInEffect bool `json:"wasInEffect,omitempty"`
}

type content struct {
	Lists     []keptList  `json:"lists,omitempty"`
	Overruled []Overruled `json:"overruled,omitempty"`
}

// Store keeps the trust lists that lost against the current list, as after a takeover, but have decisions that it lacks. It
// enforces their revocations until the authority region has repeated them. It is safe for concurrent use.
type Store struct {
	// Path is the file in which the lists outlast a restart.
	Path     string
	Verifier *identity.Verifier
	Plan     func() *rotation.Plan
	Removed  func(region string, epoch uint64) bool

	mu        sync.Mutex
	content   content
	saved     []byte // the file's content; nil if there is no file
	lastOffer Signed // peers repeat their offers; this one is not verified again before the next Review
	pending   []Pending
}

// Load reads the file, if there is one.
func (s *Store) Load() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	text, err := os.ReadFile(s.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &s.content)
	}
	if err != nil {
		return fmt.Errorf("read the superseded trust lists in %s: %w", s.Path, err)
	}
	s.saved = text
	return s.review()
}

// Replaced notes the list that was in effect until now.
func (s *Store) Replaced(signed Signed, old Trust) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if loss := Compare(old, Trust{List: s.Verifier.List(), Plan: s.Plan()}, s.Removed); loss.IsRepeatable() || len(loss.Overruled) > 0 {
		s.content.Lists = append(s.content.Lists, keptList{Signed: signed, Since: time.Now(), WasInEffect: true})
	}
	return s.review()
}

// Offered notes a list that the verifier has rejected. It may come from any peer.
func (s *Store) Offered(old Signed) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old.equal(s.lastOffer) || slices.ContainsFunc(s.content.Lists, func(k keptList) bool { return k.equal(old) }) {
		return nil
	}
	s.lastOffer = old
	s.content.Lists = append(s.content.Lists, keptList{Signed: old, Since: time.Now()})
	return s.review()
}

// Review compares the lists with the current one again, and returns those that are still pending.
func (s *Store) Review() ([]Pending, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastOffer = Signed{}
	err := s.review()
	return s.pending, err
}

// review drops the lists that have nothing left to repeat, enforces the revocations of the rest, and saves them.
func (s *Store) review() error {
	current := Trust{List: s.Verifier.List(), Plan: s.Plan()}
	var kept []keptList
	var enforced []identity.Revocation
	s.pending = nil
	for _, k := range s.content.Lists {
		loss := s.lossOf(k, current)
		if loss.IsRepeatable() && len(kept) < maxKept {
			kept = append(kept, k)
			s.pending = append(s.pending, Pending{Signed: k.Signed, Loss: loss, Since: k.Since})
			enforced = append(enforced, loss.Revocations...)
		}
		if k.WasInEffect {
			s.noteOverruled(loss.Overruled)
		}
	}
	s.content.Lists = kept
	s.content.Overruled = slices.DeleteFunc(s.content.Overruled, func(o Overruled) bool {
		return time.Since(o.Since) > reportFor || revokes(current.List, o.Revocation) && !current.keepsRemovedRegion(o.Revocation)
	})
	s.Verifier.AlsoRevoke(enforced)
	return s.save()
}

func (s *Store) lossOf(k keptList, current Trust) Loss {
	if old, err := verify(k.Signed, current); err == nil {
		return Compare(old, current, s.Removed)
	}
	list, err := identity.ReadList(k.List)
	if err != nil || !k.WasInEffect {
		return Loss{}
	}
	// The list was in effect here, but its root has since been tainted or removed. The authority region cannot verify it and will repeat
	// nothing, so all its revocations count as overruled.
	loss := Compare(Trust{List: list, Plan: &rotation.Plan{}}, current, s.Removed)
	return Loss{Overruled: append(loss.Overruled, loss.Revocations...)}
}

// verify accepts a list that the active root or a successor has signed. After a takeover, it also accepts the roots that the
// former authority region may have used, while they are listed. A tainted root proves nothing, because a thief could use it.
func verify(signed Signed, current Trust) (Trust, error) {
	plan := current.Plan
	hadTakeover := plan.Version > rotation.TakeoverLead // a takeover raises the version by that much
	var roots []*x509.Certificate
	for _, k := range plan.Root.Listed() {
		root, err := identity.ParseCertificate(k.Certificate)
		if err == nil && !k.Tainted && (k.Phase == rotation.Active || hadTakeover) {
			roots = append(roots, root)
		}
	}
	v := identity.NewVerifier(current.List.TrustDomain, roots...)
	if _, err := v.Learn(signed.List, signed.Lineage); err != nil {
		return Trust{}, err
	}
	old := Trust{List: v.List(), Plan: &rotation.Plan{}}
	if v.Lineage().Version == 0 { // the list came without a lineage, and so without a plan
		return old, nil
	}
	var err error
	old.Plan, err = rotation.Read(v.Lineage())
	return old, err
}

func (s *Store) noteOverruled(revocations []identity.Revocation) {
	for _, r := range revocations {
		if !slices.ContainsFunc(s.content.Overruled, func(o Overruled) bool { return sameTarget(o.Revocation, r) }) {
			s.content.Overruled = append(s.content.Overruled, Overruled{Revocation: r, Since: time.Now()})
		}
	}
}

func (s *Store) save() error {
	if s.saved == nil && len(s.content.Lists)+len(s.content.Overruled) == 0 {
		return nil
	}
	text, err := json.Marshal(s.content)
	if err != nil || bytes.Equal(text, s.saved) {
		return err
	}
	if err := files.Replace(s.Path, text, 0o644); err != nil {
		return fmt.Errorf("save the superseded trust lists: %w", err)
	}
	s.saved = text
	return nil
}
