package diagnose

import (
	"time"

	"github.com/federator/federator/federation/internal/ca/superseded"
	"github.com/federator/federator/federation/internal/lostwrites"
	"github.com/federator/federator/federation/internal/rollback"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/peering/replication"
)

// addSnapshot returns the setup of a case whose feature has been in a state for a minute.
func addSnapshot(snapshot func(since time.Time) feature.Snapshot) func(*View) {
	return func(v *View) { v.Features = append(v.Features, snapshot(v.Now.Add(-time.Minute))) }
}

var _ = provoke(
	problemCase{"the data directory was put back", func(v *View) {
		v.About.RolledBack, v.Features = v.Now, append(v.Features, rollback.Snapshot{})
	}, "warning data-rolled-back region us-west", "apply the services again"},
	problemCase{"other replicas continue the region", addSnapshot(func(time.Time) feature.Snapshot {
		return rollback.Snapshot{SupersededBy: []string{"z"}}
	}), "error replica-superseded replica us-west-0", `["z"]`},
	problemCase{"a copy was repaired", addSnapshot(func(since time.Time) feature.Snapshot {
		return rollback.Snapshot{Links: []replication.LinkStatus{{Region: "eu-central", LastDivergence: since}}}
	}), "warning copy-diverged region eu-central", "was replaced"},
	problemCase{"a copy still differs", addSnapshot(func(since time.Time) feature.Snapshot {
		return rollback.Snapshot{Links: []replication.LinkStatus{{Region: "eu-central", LastDivergence: since, Diverged: true}}}
	}), "error copy-diverged region eu-central", "once a minute"},
	problemCase{"the audit trail has a lost write", addSnapshot(func(since time.Time) feature.Snapshot {
		return lostwrites.Snapshot{{Object: "evacuation/eu-central", Description: "the deletion by eve", At: since}}
	}), "warning write-lost evacuation/eu-central", "by eve"},
	problemCase{"a revocation was not repeated", addSnapshot(func(since time.Time) feature.Snapshot {
		return superseded.Snapshot{Pending: []superseded.Pending{{Since: since, Loss: superseded.Loss{Revocations: make([]identity.Revocation, 2)}}}}
	}), "error decisions-pending the trust list", "revocations (2)"},
	problemCase{"a member's key is revoked", func(v *View) {
		member := &v.regionReplica("us-west-1").Replica
		member.PublicKey = []byte("stolen")
		v.Trust.Revoked = append(v.Trust.Revoked, identity.Revocation{Region: "us-west", KeyID: identity.SPKIKeyID(member.PublicKey)})
	}, "error replica-revoked replica us-west-1", "leave us-west-1 --compromised"},
	problemCase{"a takeover has overruled a removal", addSnapshot(func(since time.Time) feature.Snapshot {
		return superseded.Snapshot{Overruled: []superseded.Overruled{{Since: since, Revocation: identity.Revocation{Region: "east", KeyID: identity.KeyID{1}}}}}
	}), "warning revocation-overruled key " + identity.KeyID{1}.Short() + " of east", "ca taint intermediate --region east"},
)
