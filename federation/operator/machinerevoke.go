package operator

import (
	"context"
	"encoding/json"
	"time"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/spiffe/machinetoken"
	"github.com/federator/federator/peering/token"
)

// revokeMachine revokes one machine of a group. It also closes the token, because that machine has the secret, and
// could redeem it again with another key.
func (s *Server) revokeMachine(ctx context.Context, tokenID, key string) error {
	if err := s.catchUp(ctx, false); err != nil {
		return err
	}
	o, err := s.object(token.KindMachine, tokenID)
	if err != nil {
		return err
	}
	var m machinetoken.Record
	if json.Unmarshal(o.Spec, &m) != nil || m.Group == nil {
		return invalid("token %s is not for a group of machines; revoke it with: federator svid token delete %[1]s", tokenID)
	}
	if o.Version.Region != s.Self.Region { // a region accepts only the tokens that it has written last
		return unmet("OTHER_REGION", "token %s belongs to region %s; revoke its machine on a replica there", tokenID, o.Version.Region)
	}
	if err := m.Group.Revoke(key); err != nil {
		return invalid("%v", err)
	}
	if now := s.Now().UTC().Truncate(time.Second); now.Before(m.Expires) {
		m.Expires = now
	}
	spec, err := json.Marshal(m)
	if err != nil {
		return refused(err)
	}
	_, err = s.propose(ctx, &state.PutObject{ObjectKey: o.ObjectKey, Spec: spec, Seen: &o.Version})
	return err
}
