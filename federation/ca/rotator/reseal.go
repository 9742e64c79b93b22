package rotator

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/state"
)

// promotionTimeout is how long the region's CA stays sealed to a replica that is being promoted but is not a voter yet.
const promotionTimeout = 30 * time.Second

func (r *Rotator) noteCandidate(recipient string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.candidates == nil {
		r.candidates = map[string]time.Time{}
	}
	maps.DeleteFunc(r.candidates, func(_ string, since time.Time) bool { return time.Since(since) >= promotionTimeout })
	r.candidates[recipient] = time.Now()
}

// caRecipients returns the public keys to which the region's CA is sealed: those of voters, and of replicas being promoted.
func (r *Rotator) caRecipients() []string {
	voters := map[string]bool{}
	for _, s := range r.Region.Servers() {
		if s.Voter {
			voters[s.ID] = true
		}
	}
	var out []string
	for _, replica := range r.Region.Replicas() {
		r.mu.Lock()
		beingPromoted := time.Since(r.candidates[replica.Recipient]) < promotionTimeout
		r.mu.Unlock()
		if voters[replica.RaftID()] || beingPromoted {
			out = append(out, replica.Recipient)
		}
	}
	slices.Sort(out)
	return out
}

// Reseal encrypts each of the region's secrets again if the set of replicas that must be able to read it has changed.
func (r *Rotator) Reseal(ctx context.Context) error {
	secrets := r.Region.Secrets() // read once, so that each write replaces exactly the generation that was unsealed
	unsealErr := r.Keystore.Refresh(secrets)
	holders := r.caRecipients()
	everyone := make([]string, 0, 8)
	for _, replica := range r.Region.Replicas() {
		everyone = append(everyone, replica.Recipient)
	}
	var writes []state.SecretWrite
	for _, s := range secrets {
		rewound := r.Keystore.Rewind(s) // true if the copy on disk was ahead of Raft, as after a restore
		want := r.Keystore.Recipients(s.Name, holders, everyone)
		if sameRecipients(s.Recipients, want) && !rewound {
			continue
		}
		blob, err := r.Keystore.SealFor(s, want)
		if err != nil {
			return errors.Join(unsealErr, err)
		}
		if blob == nil {
			continue // not unsealed here yet, because this replica has just started or become a voter
		}
		writes = append(writes, state.SecretWrite{Name: s.Name, Blob: blob, Recipients: want, Expect: s.Generation})
	}
	if len(writes) == 0 {
		return unsealErr
	}
	err := r.Region.Write(ctx, &state.PutSecrets{Secrets: writes})
	if errors.Is(err, state.ErrConflict) {
		return unsealErr // a concurrent write has changed the secrets; the next run checks them again
	}
	return errors.Join(unsealErr, err)
}

// CouldOpen reports whether a replica may ever have held one of the region's CAs. A stolen voter has usually
// become a standby by the time the theft is noticed.
func (r *Rotator) CouldOpen(replica catalog.Replica) bool {
	stored, _, _ := r.Keystore.CA(keystore.SecretIntermediate)
	return stored.Holders == nil || slices.Contains(stored.Holders, replica.Recipient) // nil means that the holders are not known
}

func sameRecipients(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
