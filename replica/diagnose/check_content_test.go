package diagnose

import (
	"time"

	"github.com/federator/federator/federation/ca/superseded"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/lostwrites"
	"github.com/federator/federator/federation/rollback"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/peering/replication"
)

// addSnapshot returns a setup that adds a feature's snapshot to the view. It passes the time one minute ago as since.
func addSnapshot(snapshot func(since time.Time) feature.Snapshot) func(*View) {
	return func(v *View) { v.Features = append(v.Features, snapshot(v.Now.Add(-time.Minute))) }
}

var _ = registerCases(
	problemCase{
		name: "the data directory was replaced by an older copy",
		setup: func(v *View) {
			v.About.RolledBack = v.Now
			v.Features = append(v.Features, rollback.Snapshot{})
		},
		want:     []finding{{Severity: "warning", Code: "data-rolled-back", Subject: "region us-west"}},
		wantText: "compare federator get staticservices",
	},
	problemCase{
		name: "other replicas continue the region",
		setup: addSnapshot(func(time.Time) feature.Snapshot {
			return rollback.Snapshot{SupersededBy: []string{"z"}}
		}),
		want:     []finding{{Severity: "error", Code: "replica-superseded", Subject: "replica us-west-0"}},
		wantText: `["z"]`,
	},
	problemCase{
		name: "the copy of another region's data was repaired",
		setup: addSnapshot(func(since time.Time) feature.Snapshot {
			return rollback.Snapshot{Links: []replication.LinkStatus{{Region: "eu-central", LastDivergence: since}}}
		}),
		want:     []finding{{Severity: "warning", Code: "copy-diverged", Subject: "region eu-central"}},
		wantText: "was replaced",
	},
	problemCase{
		name: "the copy of another region's data still differs",
		setup: addSnapshot(func(since time.Time) feature.Snapshot {
			return rollback.Snapshot{Links: []replication.LinkStatus{{Region: "eu-central", LastDivergence: since, Diverged: true}}}
		}),
		want:     []finding{{Severity: "error", Code: "copy-diverged", Subject: "region eu-central"}},
		wantText: "once a minute",
	},
	problemCase{
		name: "the audit trail has a lost write",
		setup: addSnapshot(func(since time.Time) feature.Snapshot {
			return lostwrites.Snapshot{{Object: "evacuation/eu-central", Description: "the deletion by eve", At: since}}
		}),
		want:     []finding{{Severity: "warning", Code: "write-lost", Subject: "evacuation/eu-central"}},
		wantText: "by eve",
	},
	problemCase{
		name: "a former authority region's revocations are not in the trust list yet",
		setup: addSnapshot(func(since time.Time) feature.Snapshot {
			return superseded.Snapshot{
				Pending: []superseded.Pending{{Since: since, Loss: superseded.Loss{Revocations: make([]identity.Revocation, 2)}}},
			}
		}),
		want:     []finding{{Severity: "error", Code: "decisions-pending", Subject: "the trust list"}},
		wantText: "revocations (2)",
	},
	problemCase{
		name: "a member's key is revoked",
		setup: func(v *View) {
			member := &v.regionReplica("us-west-1").Replica
			member.PublicKey = []byte("stolen")
			v.Trust.Revoked = append(v.Trust.Revoked, identity.Revocation{Region: "us-west", KeyID: identity.SPKIKeyID(member.PublicKey)})
		},
		want:     []finding{{Severity: "error", Code: "replica-revoked", Subject: "replica us-west-1"}},
		wantText: "leave us-west-1 --compromised",
	},
	problemCase{
		name: "a takeover has overruled a removal",
		setup: addSnapshot(func(since time.Time) feature.Snapshot {
			return superseded.Snapshot{
				Overruled: []superseded.Overruled{{
					Since:      since,
					Revocation: identity.Revocation{Region: "east", KeyID: identity.KeyID{1}},
				}},
			}
		}),
		want:     []finding{{Severity: "warning", Code: "revocation-overruled", Subject: "key " + identity.KeyID{1}.Short() + " of east"}},
		wantText: "ca taint intermediate --region east",
	},
)
