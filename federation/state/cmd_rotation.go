package state

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// MaxFormerKeys is how many replaced keys of a replica are remembered.
const MaxFormerKeys = 8

// FormerKeys returns the keys that a replica had before its present one. Their certificates may
// still be valid, so a revocation has to name them too.
func (s *State) FormerKeys(name string) []identity.KeyID { return slices.Clone(s.formerKeys[name]) }

// ReplaceKey registers a new public key for a replica. Repeating it changes nothing.
type ReplaceKey struct {
	Name      string `json:"name"`
	PublicKey []byte `json:"publicKey"`
	// Proof is the [identity.NextKey] of PublicKey, signed with the key on record.
	Proof []byte `json:"proof"`
}

func (*ReplaceKey) kind() Type { return TypeReplaceKey }

func (r *ReplaceKey) audit() (target, detail string) {
	return r.Name, "key " + identity.SPKIKeyID(r.PublicKey).Short()
}

func (r *ReplaceKey) validate() error {
	if len(r.PublicKey) == 0 {
		return ErrInvalid.withf("replica %.64s: expected a public key", r.Name)
	}
	return cmp.Or(checkLabel("replica", r.Name), checkDER(r.PublicKey), checkDER(r.Proof))
}

func (r *ReplaceKey) apply(c *change) (any, error) {
	old := c.Replica(r.Name)
	switch {
	case old == nil:
		return nil, ErrNotFound.withf("replica %s is not registered in region %s", r.Name, c.about.Region)
	case bytes.Equal(old.PublicKey, r.PublicKey):
		return nil, nil
	case !identity.NextKey.SignedBy(r.PublicKey, r.Proof, old.PublicKey):
		return nil, ErrInvalid.withf("the next key of replica %s: expected the signature of its key %s, found another", r.Name, identity.SPKIKeyID(old.PublicKey).Short())
	case slices.ContainsFunc(c.Replicas(), func(other *catalog.Replica) bool { return bytes.Equal(other.PublicKey, r.PublicKey) }):
		return nil, ErrInvalid.withf("the next key of replica %s: expected one of its own, found another replica's", r.Name)
	}
	next := *old
	next.PublicKey = r.PublicKey
	c.put(catalog.Record{Replica: &next})
	former := append(c.FormerKeys(r.Name), identity.SPKIKeyID(old.PublicKey))
	c.onCommit(func() { c.formerKeys[r.Name] = former[max(0, len(former)-MaxFormerKeys):] })
	return nil, nil
}

// MoveAuthority records a new authority region, which a takeover or a [HandOver] has appointed. If that is the local
// region, it takes over the registry and the trust list. Any other region drops both.
type MoveAuthority struct {
	To       string           `json:"to"`
	Registry []catalog.Region `json:"registry,omitempty"`
	List     []byte           `json:"list,omitempty"`
	// Secrets stores or deletes the root key in the same command.
	Secrets PutSecrets `json:"secrets"`
}

func (*MoveAuthority) kind() Type { return TypeMoveAuthority }

func (m *MoveAuthority) audit() (target, detail string) { return m.To, "is the authority region" }

func (m *MoveAuthority) validate() error {
	if len(m.Registry) > maxRegions || len(m.List) > maxBlob {
		return ErrInvalid.withf("%d regions and a list of %d bytes exceed the bounds of %d and %d", len(m.Registry), len(m.List), maxRegions, maxBlob)
	}
	for _, r := range m.Registry {
		entry := RegisterRegion{Region: r.Name, Founder: r.Founder, Clusters: r.Clusters, Intermediate: r.Intermediate, Seed: r.Seed, Epoch: r.Epoch}
		if err := entry.validate(); err != nil {
			return err
		}
	}
	return cmp.Or(checkLabel("region", m.To), m.Secrets.validate())
}

func (m *MoveAuthority) apply(c *change) (any, error) {
	if _, err := m.Secrets.apply(c); err != nil {
		return nil, err
	}
	becomesAuthority := m.To == c.about.Region
	c.onCommit(func() {
		c.about.Authority = becomesAuthority
		c.about.Successor = ""
		c.trustGen++ // the trust list changes either way, so a write that expects the old generation must fail
	})
	if !becomesAuthority {
		for _, r := range c.Regions() {
			c.drop(regionKey(r.Name))
		}
		c.drop(trustKey())
		return nil, nil
	}
	if len(m.List) == 0 || !slices.ContainsFunc(m.Registry, func(r catalog.Region) bool { return r.Name == m.To && !r.Removed }) {
		return nil, ErrInvalid.withf("expected a trust list, and a registry in which region %s is a member", m.To)
	}
	c.put(catalog.Record{Trust: &catalog.Trust{List: m.List}})
	if c.about.Authority { // the region was already the authority, so it keeps its own registry and ignores m.Registry
		return nil, nil
	}
	for _, r := range m.Registry {
		r.Authority = r.Name == m.To
		c.put(catalog.Record{Region: &r})
		if r.Removed {
			c.onCommit(func() { c.noteRemoved(r.Name, r.Epoch) })
		}
	}
	return nil, nil
}
