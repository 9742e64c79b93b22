package acme

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/ingress/zonerecords"
	"github.com/federator/federator/internal/api/acmepb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/membership"
)

// spreadTimeout is how long an update waits for the other replicas. cert-manager waits two seconds for the answer.
const spreadTimeout = time.Second

// changeChallenges replaces the values of a key. The audit trail gets the new ones.
func (s *Service) changeChallenges(
	ctx context.Context, by state.Meta, key zonerecords.KeyName, change func([]zonerecords.Challenge) []zonerecords.Challenge,
) error {
	for {
		var stored *catalog.Object
		var about state.About
		s.Raft.Read(func(st *state.State) {
			stored = cmp.Or(st.Object(key.ObjectKey()), &catalog.Object{Deleted: true})
			about = st.About()
		})
		if !feature.MayWrite(about) {
			return errors.New("the region has been restored, and does not have its objects back yet")
		}
		values := change(zonerecords.ReadChallenges(stored, time.Now()))
		put := &state.PutObject{ObjectKey: key.ObjectKey(), Deleted: len(values) == 0, Seen: &stored.Version}
		if !put.Deleted {
			put.Spec, _ = json.Marshal(zonerecords.Challenges{Values: values}) // it has only texts and times
		}
		if put.Deleted == stored.Deleted && (put.Deleted || bytes.Equal(put.Spec, stored.Spec)) {
			return nil
		}
		if _, err := s.Raft.Propose(ctx, by, put); !errors.Is(err, state.ErrConflict) {
			return err
		}
		if err := s.Raft.CatchUp(ctx); err != nil {
			return err
		}
	}
}

// removeExpired deletes the values that readers already ignore, and the revoked keys, which would outlive their revocations.
func (s *Service) removeExpired(ctx context.Context) error {
	keys, _, err := s.keys()
	if slices.ContainsFunc(keys, s.isRevoked) {
		entry := &state.Audit{Action: "acme-key-delete", Target: "revoked keys"}
		err = s.changeKeys(ctx, s.Raft.Meta(), entry, func(valid []key) ([]key, error) { return valid, nil })
	}
	unchanged := func(living []zonerecords.Challenge) []zonerecords.Challenge { return living }
	for _, k := range keys {
		err = cmp.Or(err, s.changeChallenges(ctx, s.Raft.Meta(), zonerecords.ParseKeyName(k.Name), unchanged))
	}
	return err
}

// awaitReplicas returns when all replicas that can be reached answer with a value, so that an authority may ask any of them.
func (s *Service) awaitReplicas(ctx context.Context, c zonerecords.Challenge) {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	isSelf := func(r catalog.Replica) bool { return r.Region == s.Self.Region && r.Name == s.Self.Name }
	await := func(ctx context.Context, _ catalog.Replica, conn *grpc.ClientConn) (*acmepb.AwaitResponse, error) {
		return acmepb.NewChallengesClient(conn).Await(ctx, &acmepb.AwaitRequest{Host: c.Host, Value: c.Value})
	}
	membership.AskEach(ctx, s.Connect, slices.DeleteFunc(slices.Clone(s.Replicas()), isSelf), await)
	s.Table.Await(ctx, c)
}

type challengesServer struct {
	acmepb.UnimplementedChallengesServer
	table *zonerecords.Table
}

// Await implements [acmepb.ChallengesServer].
func (c challengesServer) Await(ctx context.Context, r *acmepb.AwaitRequest) (*acmepb.AwaitResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	c.table.Await(ctx, zonerecords.Challenge{Host: brief.Prefix(r.GetHost(), 253), Value: brief.Prefix(r.GetValue(), 64)})
	return &acmepb.AwaitResponse{}, nil
}
