// Package rotation decides when each key is replaced. It is a pure state machine without a clock, private
// keys or a network. [Next] takes a [World] and returns steps, which package rotator executes.
//
// Every key passes through the same phases, and each arrow waits for an acknowledgement:
//
//	prepared --it is in the trust list--> published --all trust it--> active
//	active --its successor is active--> old --nothing it signed is in use--> removed
//
// A tainted (stolen) key passes through them too, but its removal does not wait for the clients that rely on it. A key
// that cannot be replaced in time gets a new certificate instead, which needs no acknowledgement.
package rotation

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/identity"
)

// Level is a kind of key.
type Level string

const (
	Root Level = "root"
	// Spare is a root that signs nothing until a takeover. It is active once it is trusted everywhere.
	Spare        Level = "spare"
	Intermediate Level = "intermediate"
	Leaf         Level = "leaf"
	Gossip       Level = "gossip"
	// JWT keys sign the JWT SVIDs of a region. They have no certificate, and never expire.
	JWT Level = "jwt"
	// Authority is no key. It labels the steps and the waits of a [Handover].
	Authority Level = "handover"
)

// Phase is a stage in the life of a key.
type Phase string

const (
	Prepared  Phase = "prepared"
	Published Phase = "published"
	Active    Phase = "active"
	Old       Phase = "old"
	// Tainted is the displayed phase of an active or old key that is tainted.
	Tainted Phase = "tainted"
	Removed Phase = "removed"
)

// Key is the public part of one key.
type Key struct {
	ID    identity.KeyID `json:"id"`
	Phase Phase          `json:"phase"`
	Since time.Time      `json:"since,omitzero"`
	// Tainted is true if the key was stolen, or if it is a root that certified a stolen CA.
	Tainted bool `json:"tainted,omitempty"`
	// RemovedRegions are those that a root may have certified. Unbundled is true once it has left the bundles for that reason.
	RemovedRegions []string `json:"removedRegions,omitempty"`
	Unbundled      bool     `json:"unbundled,omitempty"`
	// Listed is the sequence number of a trust list that contains the key. For a JWT key it is the version of
	// a plan that has the key in this phase.
	Listed uint64 `json:"listed,omitempty"`

	Certificate []byte         `json:"certificate,omitempty"`
	Issuer      identity.KeyID `json:"issuer,omitzero"`
	NotAfter    time.Time      `json:"notAfter,omitzero"`
	// Sealed is the SHA-256 of a spare root's sealed key. Regions use it to verify their copy.
	Sealed []byte `json:"sealed,omitempty"`
	// Upstream is a root's certificate from another CA, if it has one.
	Upstream *identity.Upstream `json:"upstream,omitempty"`
	// UpstreamWarning describes name constraints in that chain under which some verifiers reject workloads.
	UpstreamWarning string `json:"upstreamWarning,omitempty"`
	// Public is the SubjectPublicKeyInfo of a JWT key. Its NotAfter is when its last token expires.
	Public []byte `json:"public,omitempty"`
}

// KeyOf describes a certificate of an issuer.
func KeyOf(c *x509.Certificate, issuer identity.KeyID) Key {
	return Key{ID: identity.CertKeyID(c), Certificate: c.Raw, Issuer: issuer, NotAfter: c.NotAfter}
}

// DisplayPhase returns the phase to display.
func (k *Key) DisplayPhase() Phase {
	if k.Tainted {
		return Tainted
	}
	return k.Phase
}

// KeyHistory is the successive keys of one role, such as the root or one region's CA, oldest first.
type KeyHistory struct {
	Level Level `json:"level"`
	// Region, and the Epoch in which that region was created, are set for intermediate CAs.
	Region string `json:"region,omitempty"`
	Epoch  uint64 `json:"epoch,omitempty"`
	Keys   []Key  `json:"keys,omitempty"`
	// Round is set from the start of a rotation until its key is active. A key that was created for an
	// earlier round is rejected, because an intruder may know it.
	Round uint64 `json:"round,omitempty"`
	// Rekey rises whenever the region's replicas are to replace their own keys.
	Rekey uint64 `json:"rekey,omitempty"`
	// Ordered is true if an operator started the last rotation. It does not wait for the regions in Without, nor
	// for workloads if WithoutWorkloads is set.
	Ordered          bool     `json:"ordered,omitempty"`
	Without          []string `json:"without,omitempty"`
	WithoutWorkloads bool     `json:"withoutWorkloads,omitempty"`
}

// In returns the keys that are in one of the phases. It accepts a nil receiver.
func (l *KeyHistory) In(phases ...Phase) (keys []*Key) {
	for i := 0; l != nil && i < len(l.Keys); i++ {
		if slices.Contains(phases, l.Keys[i].Phase) {
			keys = append(keys, &l.Keys[i])
		}
	}
	return keys
}

// Listed returns the keys that belong in the trust list.
func (l *KeyHistory) Listed() []*Key { return l.In(Prepared, Published, Active, Old) }

// Active returns the key that signs; nil if there is none.
func (l *KeyHistory) Active() *Key { return cmp.Or(l.In(Active)...) }

// Pending returns the key that is to sign next; nil if there is none.
func (l *KeyHistory) Pending() *Key { return cmp.Or(l.In(Prepared, Published)...) }

// Key finds a key, also a removed one; nil if there is none.
func (l *KeyHistory) Key(id identity.KeyID) *Key {
	for i := 0; l != nil && i < len(l.Keys); i++ {
		if l.Keys[i].ID == id {
			return &l.Keys[i]
		}
	}
	return nil
}

// Settled reports whether no rotation is under way. The first spare root after a takeover has no round, and no predecessor.
func (l *KeyHistory) Settled() bool { return l.Round == 0 && len(l.Listed()) == 1 && l.Active() != nil }

func (l *KeyHistory) hasTaintedKey() bool {
	return slices.ContainsFunc(l.Listed(), func(k *Key) bool { return k.Tainted })
}

// Plan is the complete state of all rotations. The authority region stores it in Raft, and signs it as part
// of the [identity.Lineage]. Version is 0 before the first plan.
type Plan struct {
	Version     uint64                `json:"-"`
	Successions []identity.Succession `json:"-"`
	Withdrawn   []identity.KeyID      `json:"-"`

	Authority string       `json:"authority"`
	Policy    Policy       `json:"policy,omitzero"`
	Root      KeyHistory   `json:"root"`
	Spare     KeyHistory   `json:"spare"`
	Regions   []KeyHistory `json:"regions"`
	// Former are regions that were removed, the oldest first.
	Former []Former `json:"former,omitempty"`
	// Expelled are the CAs of recently removed regions for which a replacement of the root has begun.
	Expelled []identity.KeyID `json:"expelled,omitempty"`
	// JWT has a key history for each region that signs JWT SVIDs.
	JWT []KeyHistory `json:"jwt,omitempty"`
	// HasUpstream is true if an upstream CA must certify each new root.
	HasUpstream bool `json:"beneath,omitempty"`
	// GossipSince is when the last rotation of the gossip key began; GossipWanted asks for another. Its
	// phases are in the keyring, where older releases read them.
	GossipSince   time.Time `json:"gossipSince"`
	GossipWanted  bool      `json:"gossipWanted,omitempty"`
	GossipWithout []string  `json:"gossipWithout,omitempty"`
	// Begun is true after the first rotation. Releases without rotation can then no longer run.
	Begun bool `json:"begun,omitempty"`
	// TaintedAt is the time of the last taint. Tokens from before it are revoked.
	TaintedAt time.Time `json:"taintedAt,omitzero"`
	// Recovery is the recipient of the recovery key. Every region encrypts its backups to it.
	Recovery string `json:"recovery,omitempty"`
	// Thefts are the most recent taints of regions' CAs, the oldest first.
	Thefts []Theft `json:"thefts,omitempty"`
	// Handover is nil unless one is under way.
	Handover *Handover `json:"handover,omitempty"`
}

// New begins the plan of a federation with its root. [Next] adds the regions and the spare.
func New(authority string, root Key, now time.Time) *Plan {
	root.Phase, root.Since = Active, now
	return &Plan{Version: 1, Authority: authority, Root: KeyHistory{Level: Root, Keys: []Key{root}}, Spare: KeyHistory{Level: Spare}, GossipSince: now}
}

// Read returns the plan in a lineage.
func Read(l identity.Lineage) (*Plan, error) {
	p := &Plan{Version: l.Version, Successions: l.Successions, Withdrawn: l.Withdrawn}
	if err := json.Unmarshal(l.Plan, p); err != nil {
		return nil, fmt.Errorf("rotation plan: %w", err)
	}
	for _, history := range p.Histories() {
		if history != &p.Spare && history.Active() == nil {
			return nil, fmt.Errorf("rotation plan: expected an active %s, found none", name(history.Level, history.Region))
		}
	}
	return p, nil
}

// Lineage is the plan as the active root signs it.
func (p *Plan) Lineage() (identity.Lineage, error) {
	l := identity.Lineage{Version: p.Version, Successions: p.Successions, Withdrawn: p.Withdrawn}
	for _, k := range append(p.Root.In(Old, Removed), p.Spare.In(Old, Removed)...) {
		l.Retired = append(l.Retired, k.ID)
	}
	for _, k := range p.Bridges() {
		l.Bridges = append(l.Bridges, k.Certificate)
	}
	for _, k := range p.Root.Listed() {
		if k.Unbundled {
			l.Unbundled = append(l.Unbundled, k.ID)
		}
		if k.Upstream != nil {
			l.Upstreams = append(l.Upstreams, *k.Upstream)
		}
	}
	var err error
	l.Plan, err = json.Marshal(p)
	return l, err
}

// Bridges returns the regions' CAs that bundles contain in place of a root that was withdrawn from them. They keep honest
// certificates under that root valid, while those of a stolen CA or a removed region are rejected.
func (p *Plan) Bridges() []*Key {
	if slices.ContainsFunc(p.Root.In(Old), func(k *Key) bool { return k.Unbundled || p.withdrawn(k) }) {
		return p.untainted()
	}
	return nil
}

// withdrawn reports whether a root has left the bundles. For a tainted one, its pin must have ended too.
func (p *Plan) withdrawn(k *Key) bool {
	return slices.Contains(p.Withdrawn, k.ID) || k.Unbundled && !k.Tainted
}

func (p *Plan) untainted() (keys []*Key) {
	for i := range p.Regions {
		keys = append(keys, p.Regions[i].Listed()...)
	}
	return slices.DeleteFunc(keys, func(k *Key) bool { return k.Tainted })
}

// Roots returns the roots that belong into the trust list, spare ones included.
func (p *Plan) Roots() []*Key { return append(p.Root.Listed(), p.Spare.Listed()...) }

// Histories returns the key histories of the root, the spare root and the regions, in that order.
func (p *Plan) Histories() []*KeyHistory {
	histories := []*KeyHistory{&p.Root, &p.Spare}
	for i := range p.Regions {
		histories = append(histories, &p.Regions[i])
	}
	return histories
}

// regionHistories returns the key histories of the regions' CAs.
func (p *Plan) regionHistories() []*KeyHistory { return p.Histories()[2:] }

// All returns [Plan.Histories], and then those of the JWT keys.
func (p *Plan) All() []*KeyHistory {
	histories := p.Histories()
	for i := range p.JWT {
		histories = append(histories, &p.JWT[i])
	}
	return histories
}

// Region returns the history of a region's CAs, or nil.
func (p *Plan) Region(name string) *KeyHistory { return p.history(Intermediate, name) }

func (p *Plan) history(level Level, region string) *KeyHistory {
	for _, l := range p.All() {
		if l.Level == level && l.Region == region {
			return l
		}
	}
	return nil
}

// Key finds the key of a root, a spare root or a region's CA. It returns nil if there is none.
func (p *Plan) Key(id identity.KeyID) *Key {
	for _, l := range p.Histories() {
		if k := l.Key(id); k != nil {
			return k
		}
	}
	return nil
}

// IsTainted reports whether a key is known and tainted.
func (p *Plan) IsTainted(id identity.KeyID) bool {
	k := p.Key(id)
	return k != nil && k.Tainted
}

// IsOldPin reports whether pins name a tainted root, or only roots from before one.
func (p *Plan) IsOldPin(pins []identity.KeyID) bool {
	old := false
	for _, k := range p.Root.Keys {
		pinned := slices.Contains(pins, k.ID)
		if pinned && k.Tainted {
			return true
		}
		old = k.Tainted || old && !pinned // true from a tainted root until a later root that is pinned
	}
	return old
}

// Successor returns a copy with the next version, to be changed.
func (p *Plan) Successor() *Plan {
	next := *p
	next.Version++
	next.Successions, next.Withdrawn, next.Regions = slices.Clip(p.Successions), slices.Clip(p.Withdrawn), slices.Clone(p.Regions)
	next.JWT, next.Former, next.Thefts = slices.Clone(p.JWT), slices.Clone(p.Former), slices.Clip(p.Thefts)
	for _, l := range next.All() {
		l.Keys = slices.Clone(l.Keys)
	}
	return &next
}

func name(level Level, region string) string {
	switch level {
	case Intermediate:
		return "CA of " + region
	case Spare:
		return "spare root"
	case Leaf:
		return "replicas' keys in " + region
	case Gossip:
		return "gossip key"
	case JWT:
		return "JWT key of " + region
	}
	return string(level)
}
