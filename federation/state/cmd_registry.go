package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

// The commands in this file edit the registry: the list of all regions and their cluster names, kept by the authority region.
// A region gets a higher epoch whenever it joins again, or is recovered or restored, so that its versions never repeat.

const maxClusters = 1000

// MaxEpoch limits a requested epoch, so that later epochs cannot overflow.
const MaxEpoch = 1 << 62

// Issued is the result of the commands that issue an epoch.
type Issued struct {
	Region string `json:"region"`
	Epoch  uint64 `json:"epoch"`
}

// RegisterRegion adds a region to the registry, with an epoch above any that it had before.
// Repeating it with the same founder returns the same epoch. It fails with [ErrRegionTaken]
// for another founder, and with [ErrClusterTaken] for another region's cluster.
type RegisterRegion struct {
	Region string `json:"region"`
	// Founder is the hex SHA-256 of the founding replica's SPKI.
	Founder  string   `json:"founder"`
	Clusters []string `json:"clusters,omitempty"`
	// Intermediate is the DER of the region's CA certificate, if it has one yet.
	Intermediate []byte `json:"intermediate,omitempty"`
	// Seed is the region's first replica, at which other regions initially reach it.
	Seed *catalog.Replica `json:"seed,omitempty"`
	// Epoch and Removed are set when a restored registry catches up with the other regions.
	// The given record is stored only if it is newer.
	Epoch   uint64 `json:"epoch,omitempty"`
	Removed bool   `json:"removed,omitempty"`
}

func (*RegisterRegion) kind() Type { return TypeRegisterRegion }

func (r *RegisterRegion) audit() (target, detail string) {
	return r.Region, "founder " + r.Founder + ", clusters " + strings.Join(r.Clusters, " ")
}

func (r *RegisterRegion) validate() error {
	if r.Founder == "" || len(r.Founder) > maxIDBytes {
		return ErrInvalid.withf("region %s: expected the founder's key hash", r.Region)
	}
	if len(r.Clusters) > maxClusters || r.Epoch > MaxEpoch {
		return ErrInvalid.withf("region %s: %d clusters or epoch %d exceed the bounds of %d and %d", r.Region, len(r.Clusters), r.Epoch, maxClusters, uint64(MaxEpoch))
	}
	for _, name := range r.Clusters {
		if err := checkClusterName(name); err != nil {
			return err
		}
	}
	if r.Seed != nil {
		if err := checkReplica(r.Seed); err != nil {
			return err
		}
	}
	return cmp.Or(checkDER(r.Intermediate), checkLabel("region", r.Region))
}

func (r *RegisterRegion) apply(c *change) (any, error) {
	issued, err := r.register(c)
	if err != nil {
		return nil, err
	}
	return issued, nil
}

func (r *RegisterRegion) register(c *change) (Issued, error) {
	if err := c.requireAuthority(); err != nil {
		return Issued{}, err
	}
	if r.Epoch > 0 { // not a join: a restored registry is catching up with the other regions
		return r.restoreRegistryRecord(c)
	}
	next := catalog.Region{Name: r.Region, Epoch: 1, Founder: r.Founder, Intermediate: r.Intermediate, Since: c.meta.Time, Seed: r.Seed}
	if old := c.Region(r.Region); old != nil {
		switch {
		case old.Removed: // the name is free again
			next.Epoch = old.Epoch + 1
		case old.Founder != r.Founder:
			return Issued{}, ErrRegionTaken.withf("region %s was founded by another replica (key %s); join that region with a token of it, or choose another name", r.Region, old.Founder)
		default: // a retry by the same founder keeps its epoch
			next = *old
			if len(r.Intermediate) > 0 {
				next.Intermediate = r.Intermediate
			}
		}
	}
	for _, cluster := range r.Clusters {
		if err := c.claim(&next, cluster); err != nil {
			return Issued{}, err
		}
	}
	c.put(catalog.Record{Region: &next})
	return Issued{Region: next.Name, Epoch: next.Epoch}, nil
}

// restoreRegistryRecord restores a registry record from the other regions. Clusters that
// another region has claimed since then stay with that region.
func (r *RegisterRegion) restoreRegistryRecord(c *change) (Issued, error) {
	next := catalog.Region{
		Name: r.Region, Epoch: r.Epoch, Founder: r.Founder, Clusters: r.Clusters,
		Removed: r.Removed, Intermediate: r.Intermediate, Since: c.meta.Time, Seed: r.Seed,
	}
	old := c.Region(r.Region)
	switch {
	case old == nil: // the region joined after the backup, so store the given record
	// Keep the stored record if it is the authority region's own, has a newer epoch, or says that this epoch was removed.
	case old.Authority || old.Epoch > r.Epoch || (old.Epoch == r.Epoch && old.Removed):
		return Issued{Region: old.Name, Epoch: old.Epoch}, nil
	case old.Epoch < r.Epoch: // the given record is newer, and replaces the old one
	default: // the epoch is the same, but the region may have been removed or gained clusters since the backup
		next = *old
		next.Removed = r.Removed
	}
	claims := slices.Concat(next.Clusters, r.Clusters)
	next.Clusters = nil
	for _, cluster := range claims {
		if !next.Removed {
			_ = c.claim(&next, cluster) // a cluster that another region has claimed stays with that region
		}
	}
	c.put(catalog.Record{Region: &next})
	if next.Removed {
		c.onCommit(func() { c.noteRemoved(next.Name, next.Epoch) })
	}
	return Issued{Region: next.Name, Epoch: next.Epoch}, nil
}

func (s *State) noteRemoved(region string, epoch uint64) {
	note := s.registry[region]
	note.Removed = append(slices.Clone(note.Removed), epoch)
	s.registry[region] = note
}

// claim adds a cluster to a region, unless another region owns it.
func (c *change) claim(region *catalog.Region, cluster string) error {
	for _, other := range c.Regions() {
		if other.Name != region.Name && !other.Removed && slices.Contains(other.Clusters, cluster) {
			return ErrClusterTaken.withf("cluster %s belongs to region %s; cluster names are unique in the federation, choose another for region %s", cluster, other.Name, region.Name)
		}
	}
	if !slices.Contains(region.Clusters, cluster) {
		region.Clusters = append(slices.Clone(region.Clusters), cluster)
		slices.Sort(region.Clusters)
	}
	if len(region.Clusters) > maxClusters {
		return ErrInvalid.withf("region %s: %d clusters exceed the bound of %d", region.Name, len(region.Clusters), maxClusters)
	}
	return nil
}

// ClaimCluster records that a region owns a cluster name; [ErrClusterTaken] if another does.
type ClaimCluster struct {
	Region  string `json:"region"`
	Cluster string `json:"cluster"`
}

func (*ClaimCluster) kind() Type { return TypeClaimCluster }

func (cl *ClaimCluster) audit() (target, detail string) { return cl.Cluster, "region " + cl.Region }

func (cl *ClaimCluster) validate() error { return checkClusterName(cl.Cluster) }

func (cl *ClaimCluster) apply(c *change) (any, error) {
	return nil, c.editRegion(cl.Region, func(next *catalog.Region) error { return c.claim(next, cl.Cluster) })
}

// SetIntermediate records the current CA certificate of a region.
type SetIntermediate struct {
	Region       string `json:"region"`
	Intermediate []byte `json:"intermediate"`
}

func (*SetIntermediate) kind() Type { return TypeSetIntermediate }

func (s *SetIntermediate) audit() (target, detail string) {
	return s.Region, fmt.Sprintf("sha256 %x", hash(s.Intermediate))
}

func (s *SetIntermediate) validate() error { return checkDER(s.Intermediate) }

func (s *SetIntermediate) apply(c *change) (any, error) {
	return nil, c.editRegion(s.Region, func(next *catalog.Region) error {
		next.Intermediate = s.Intermediate
		return nil
	})
}

// RemoveRegion removes a region permanently for its current epoch, and releases its cluster
// names. Repeating it changes nothing.
type RemoveRegion struct {
	Region string `json:"region"`
}

func (*RemoveRegion) kind() Type { return TypeRemoveRegion }

func (r *RemoveRegion) audit() (target, detail string) { return r.Region, "" }

func (r *RemoveRegion) validate() error { return checkLabel("region", r.Region) }

func (r *RemoveRegion) apply(c *change) (any, error) {
	if err := c.requireAuthority(); err != nil {
		return nil, err
	}
	old := c.Region(r.Region)
	switch {
	case old == nil:
		return nil, ErrNotFound.withf("region %s is not registered", r.Region)
	case old.Authority:
		return nil, ErrInvalid.withf("region %s is the authority region, which owns the registry and the trust list: it cannot be removed", r.Region)
	case old.Removed:
		return nil, nil
	}
	next := *old
	next.Removed, next.Since = true, c.meta.Time
	next.Clusters = nil
	c.put(catalog.Record{Region: &next})
	c.onCommit(func() { c.noteRemoved(r.Region, old.Epoch) })
	return nil, nil
}

// NextEpoch issues a higher epoch to a region that was recovered or restored.
type NextEpoch struct {
	Region string `json:"region"`
	// Founder is the hex SHA-256 of the SPKI of the replica that recovered it.
	Founder string `json:"founder"`
	// Attempt identifies this recovery, so that a retry gets the same epoch.
	Attempt string `json:"attempt"`
	// AtLeast, if higher, is the epoch to issue. A restored authority region sets it when its
	// registry is behind the other regions.
	AtLeast uint64 `json:"atLeast,omitempty"`
	// Seed is the recovered replica, at which other regions reach the region.
	Seed *catalog.Replica `json:"seed,omitempty"`
}

func (*NextEpoch) kind() Type { return TypeNextEpoch }

func (n *NextEpoch) audit() (target, detail string) { return n.Region, "founder " + n.Founder }

func (n *NextEpoch) validate() error {
	if n.Founder == "" || len(n.Founder) > maxIDBytes || n.Attempt == "" || len(n.Attempt) > maxIDBytes {
		return ErrInvalid.withf("region %s: expected a founder and an attempt of 1 to %d bytes", n.Region, maxIDBytes)
	}
	if n.AtLeast > MaxEpoch {
		return ErrInvalid.withf("region %s: epoch %d exceeds the bound of %d", n.Region, n.AtLeast, uint64(MaxEpoch))
	}
	if n.Seed != nil {
		if err := checkReplica(n.Seed); err != nil {
			return err
		}
	}
	return checkLabel("region", n.Region)
}

func (n *NextEpoch) apply(c *change) (any, error) {
	var issued Issued
	err := c.editRegion(n.Region, func(next *catalog.Region) error {
		note := c.registry[n.Region]
		if note.Attempt != n.Attempt {
			next.Epoch = max(next.Epoch+1, n.AtLeast)
			next.Founder, next.Since = n.Founder, c.meta.Time
			if n.Seed != nil {
				next.Seed = n.Seed
			}
			note.Attempt = n.Attempt
			c.onCommit(func() { c.registry[n.Region] = note })
		}
		issued = Issued{Region: n.Region, Epoch: next.Epoch}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return issued, nil
}

func (c *change) editRegion(name string, edit func(*catalog.Region) error) error {
	if err := c.requireAuthority(); err != nil {
		return err
	}
	old := c.Region(name)
	switch {
	case old == nil:
		return ErrNotFound.withf("region %s is not registered", name)
	case old.Removed:
		return ErrRegionRemoved.withf("region %s (epoch %d) was removed; it must rejoin with a new token", name, old.Epoch)
	}
	next := *old
	if err := edit(&next); err != nil {
		return err
	}
	c.put(catalog.Record{Region: &next})
	return nil
}
