package state

import (
	"cmp"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// The bounds of a cluster and of what it exports.
const (
	maxPrefixes  = 4096
	maxSets      = 10_000 // per command
	maxEndpoints = 10_000 // per set
	maxPorts     = 128
)

// One replica of each cluster holds its lease, and publishes its services and their health. Writes with a higher lease tenure win.
// Raft grants the lease tenures 256, 512 and so on. If the owner in tenure 256 fails while the region has no Raft leader, another
// replica takes over with a tenure from 257 to 511. That outranks the old owner, and is outranked by the next granted lease.
const leaseStep = 256

// AddCluster makes a cluster known that has no replica yet.
type AddCluster struct {
	Cluster string `json:"cluster"`
}

func (*AddCluster) kind() Type { return TypeAddCluster }

func (a *AddCluster) audit() (target, detail string) { return a.Cluster, "" }

func (a *AddCluster) validate() error { return checkClusterName(a.Cluster) }

func (a *AddCluster) apply(c *change) (any, error) {
	if c.Cluster(a.Cluster) == nil {
		c.put(catalog.Record{Cluster: &catalog.Cluster{Name: a.Cluster}})
	}
	return nil, nil
}

// RemoveCluster forgets a cluster and everything it exports. It is refused while a replica belongs to it.
type RemoveCluster struct {
	Cluster string `json:"cluster"`
}

func (*RemoveCluster) kind() Type { return TypeRemoveCluster }

func (r *RemoveCluster) audit() (target, detail string) { return r.Cluster, "" }

func (r *RemoveCluster) validate() error { return checkClusterName(r.Cluster) }

func (r *RemoveCluster) apply(c *change) (any, error) {
	for _, replica := range c.Replicas() {
		if replica.Cluster == r.Cluster {
			return nil, ErrConflict.withf("cluster %s still has replica %s; remove it first with federator leave", r.Cluster, replica.Name)
		}
	}
	for _, kind := range []catalog.RecordKind{catalog.RecordSet, catalog.RecordHealth} {
		for _, key := range c.keysOf(kind, r.Cluster) {
			c.drop(key)
		}
	}
	c.drop(clusterKey(r.Cluster))
	return nil, nil
}

// AnnouncePrefixes replaces the client networks of a cluster.
type AnnouncePrefixes struct {
	Cluster  string                 `json:"cluster"`
	Prefixes []catalog.ClientPrefix `json:"prefixes"`
}

func (*AnnouncePrefixes) kind() Type { return TypeAnnouncePrefixes }

func (*AnnouncePrefixes) audit() (target, detail string) { return "", "" }

func (a *AnnouncePrefixes) validate() error {
	if len(a.Prefixes) > maxPrefixes {
		return ErrInvalid.withf("cluster %s: %d prefixes exceed the bound of %d", a.Cluster, len(a.Prefixes), maxPrefixes)
	}
	for _, p := range a.Prefixes {
		if !p.Prefix.IsValid() || p.Prefix != p.Prefix.Masked() {
			return ErrInvalid.withf("cluster %s: %s is no network prefix; expected for example 10.1.0.0/16", a.Cluster, p.Prefix)
		}
		if p.Zone != "" {
			if err := checkLabel("zone", p.Zone); err != nil {
				return err
			}
		}
	}
	return checkClusterName(a.Cluster)
}

func (a *AnnouncePrefixes) apply(c *change) (any, error) {
	return nil, c.editCluster(a.Cluster, func(next *catalog.Cluster) error {
		next.Prefixes = a.Prefixes
		return nil
	})
}

// SetClusterStatus records whether the cluster's source is readable. The last good state stays published either way.
type SetClusterStatus struct {
	Cluster string `json:"cluster"`
	// SourceError is why the source is unreadable, or empty if it is readable.
	SourceError string `json:"sourceError,omitempty"`
	// Since is when the source was lost; zero means the time of the command.
	Since time.Time `json:"since,omitzero"`
	// Tenure is the writer's lease tenure, which fences off a replica that lost the lease. 0 disables the check.
	Tenure uint64 `json:"term,omitempty"`
}

func (*SetClusterStatus) kind() Type { return TypeSetClusterStatus }

func (*SetClusterStatus) audit() (target, detail string) { return "", "" }

func (s *SetClusterStatus) validate() error { return checkClusterName(s.Cluster) }

func (s *SetClusterStatus) apply(c *change) (any, error) {
	return nil, c.editCluster(s.Cluster, func(next *catalog.Cluster) error {
		if err := checkTenure(next, s.Tenure); err != nil {
			return err
		}
		next.SourceError = brief.Prefix(s.SourceError, maxAuditDetail)
		switch {
		case s.SourceError == "":
			next.StaleSince = time.Time{}
		case next.StaleSince.IsZero():
			next.StaleSince = s.Since
			if s.Since.IsZero() {
				next.StaleSince = c.meta.Time
			}
		}
		return nil
	})
}

// GrantLease makes a replica the owner of a cluster's health and source. The
// tenure is the next multiple of 256 above the last; [LeaseGrant] is the result.
type GrantLease struct {
	Cluster string `json:"cluster"`
	// Owner is a replica of the cluster; empty takes the lease away.
	Owner string `json:"owner"`
	// Expect, if set, is the tenure that the caller last read. Any other current tenure gives [ErrConflict].
	Expect *uint64 `json:"expect,omitempty"`
}

// LeaseGrant is the result of [GrantLease].
type LeaseGrant struct {
	Owner  string `json:"owner"`
	Tenure uint64 `json:"term"`
}

func (*GrantLease) kind() Type { return TypeGrantLease }

func (*GrantLease) audit() (target, detail string) { return "", "" }

func (g *GrantLease) validate() error {
	if g.Owner == "" {
		return checkClusterName(g.Cluster)
	}
	return cmp.Or(checkClusterName(g.Cluster), checkLabel("replica", g.Owner))
}

func (g *GrantLease) apply(c *change) (any, error) {
	if r := c.Replica(g.Owner); g.Owner != "" && (r == nil || r.Cluster != g.Cluster) {
		return nil, ErrNotFound.withf("replica %s is not registered in cluster %s", g.Owner, g.Cluster)
	}
	var grant LeaseGrant
	err := c.editCluster(g.Cluster, func(next *catalog.Cluster) error {
		if g.Expect != nil && *g.Expect != next.HealthTenure {
			return ErrConflict.withf("cluster %s is at lease term %d, not %d: another lease was granted meanwhile",
				g.Cluster, next.HealthTenure, *g.Expect)
		}
		next.HealthOwner = g.Owner
		next.HealthTenure = (next.HealthTenure/leaseStep + 1) * leaseStep
		grant = LeaseGrant{Owner: next.HealthOwner, Tenure: next.HealthTenure}
		return nil
	})
	return grant, err
}

func (c *change) editCluster(name string, edit func(*catalog.Cluster) error) error {
	old := c.Cluster(name)
	if old == nil {
		return ErrNotFound.withf("cluster %s is not known in region %s; a replica must join with --cluster %s first", name, c.about.Region, name)
	}
	next := *old
	if err := edit(&next); err != nil {
		return err
	}
	c.put(catalog.Record{Cluster: &next})
	return nil
}

// checkTenure rejects commands from a replica that has lost the lease. The messages of rejections are part of the state, so they
// keep calling a tenure a term.
func checkTenure(cluster *catalog.Cluster, tenure uint64) error {
	if tenure != 0 && tenure < cluster.HealthTenure {
		return ErrStale.withf("cluster %s: term %d is over, replica %s holds it in term %d",
			cluster.Name, tenure, cmp.Or(cluster.HealthOwner, "(none)"), cluster.HealthTenure)
	}
	return nil
}

func checkClusterName(name string) error {
	if err := catalog.ValidateCluster(name); err != nil {
		return ErrInvalid.withf("%v", err)
	}
	return nil
}
