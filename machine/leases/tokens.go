package leases

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/machinetoken"
	"github.com/federator/federator/peering/token"
)

const (
	// tokensEvery is how often the tokens in use are compared with the catalog.
	tokensEvery = time.Second
	// recheckTokens is how many unchanged tokens are checked in each round, in turn. A token that a tainted CA
	// has revoked does not change.
	recheckTokens = 200
)

// followTokens ends the leases of revoked tokens.
func (k *Keeper) followTokens(ctx context.Context, t *table) {
	// valid has the stored form of each token at its last successful check.
	valid := map[string]*catalog.Object{}
	var turn []string
	for wait.Poll(ctx, tokensEvery) {
		var ids []string
		k.change(func(time.Time) {
			ids = slices.Collect(maps.Keys(t.tokens))
			maps.DeleteFunc(valid, func(id string, _ *catalog.Object) bool { return t.tokens[id] == nil })
		})
		if len(turn) == 0 {
			turn = ids
		}
		n := min(len(turn), recheckTokens)
		for _, id := range turn[:n] {
			delete(valid, id)
		}
		turn = turn[n:]
		k.checkTokens(ctx, t, ids, valid)
	}
}

func (k *Keeper) checkTokens(ctx context.Context, t *table, ids []string, valid map[string]*catalog.Object) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for _, id := range ids {
		stored := k.Catalog.Object(token.MachineKey(id))
		if last, checked := valid[id]; checked && last == stored {
			continue
		}
		switch err := k.Tokens.CheckToken(ctx, id); {
		case err == nil:
			valid[id] = stored
			if keys := revokedMachines(stored); len(keys) > 0 {
				k.changeAndWake(func(now time.Time) { t.revokeMachines(id, keys, now) })
			}
		case errors.Is(err, enroll.ErrMachineToken):
			k.changeAndWake(func(now time.Time) { t.revoke(id, err.Error(), now) })
		}
	}
}

// revokedMachines returns the short keys that a stored token, which may be nil, no longer admits.
func revokedMachines(stored *catalog.Object) []string {
	var record machinetoken.Record
	if stored == nil || json.Unmarshal(stored.Spec, &record) != nil || record.Group == nil {
		return nil
	}
	return record.Group.Revoked
}
