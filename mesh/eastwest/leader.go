package eastwest

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
)

const (
	leadEvery    = 200 * time.Millisecond
	writeTimeout = 5 * time.Second
)

// Raft reads and writes the state of the region, on any of its replicas.
type Raft interface {
	About() state.About
	Read(func(*state.State))
	Write(context.Context, state.Command) error
}

// Leader has the tasks of the region's leader.
type Leader struct {
	Monitor *Monitor
	Raft    Raft
	// Regions returns the regions that are members of the federation.
	Regions func() []string
	Log     *slog.Logger
}

// Run keeps the region's gateways and their generation up to date until ctx ends.
func (l *Leader) Run(ctx context.Context) {
	var p planner
	failures := feature.ErrorLog{Log: l.Log, Message: "could not update the region's gateways; trying again"}
	feature.Loop(ctx, failures, func(ctx context.Context) (feature.Next, error) {
		t, changed := l.Monitor.topology()
		if t == nil || t.Pools[t.Region] == nil {
			p = planner{}
			return feature.Next{Changed: changed}, nil
		}
		return feature.Next{Poll: leadEvery}, l.step(ctx, &p, t.Pools[t.Region])
	})
}

func (l *Leader) step(ctx context.Context, p *planner, pool *catalog.GatewayPool) error {
	if !feature.MayWrite(l.Raft.About()) {
		return nil
	}
	var gateways []observed
	for _, listed := range pool.Gateways { // the catalog may lag behind the leader's own writes
		o := read(l.Raft, catalog.GatewayKey(pool.Region, listed.Name))
		if _, g := catalog.ReadGateway(o); g != nil {
			gateways = append(gateways, observed{*g, o.Version, l.Monitor.healthOf(pool.Region, g)})
		}
	}
	key := catalog.ObjectKey{Kind: catalog.KindTunnelGeneration, Name: pool.Region}
	stored := read(l.Raft, key)
	next := p.next(time.Now(), gateways, catalog.ReadTunnelGeneration(stored))

	var errs []error
	write := func(key catalog.ObjectKey, seen catalog.ObjectVersion, spec any, message string, args ...any) {
		err := put(ctx, l.Raft, key, seen, spec)
		errs = append(errs, err)
		if err == nil {
			l.Log.Info(message, args...)
		}
	}
	for _, g := range next.toggle {
		message := "advertised a gateway to other networks"
		if g.Withdrawn = !g.Withdrawn; g.Withdrawn {
			message = "withdrew a gateway from other networks"
		}
		write(catalog.GatewayKey(pool.Region, g.Name), g.version, g.Gateway, message, "gateway", pool.Region+"/"+g.Name, "state", g.health.state)
	}
	if g := next.generation; g != nil {
		write(key, versionOf(stored), g, "moving the callers in other networks off a draining gateway", "gateways", g.Gateways, "clients", g.Clients)
	}
	for _, g := range next.remove {
		write(catalog.GatewayKey(pool.Region, g.Name), g.version, nil, "deleted a gateway that is gone", "gateway", pool.Region+"/"+g.Name, "drained", g.health.drained)
	}
	return errors.Join(errs...)
}

// ForgetRemoved deletes the gateways, generations and lanes of removed regions. It acts only in the
// authority region.
func (l *Leader) ForgetRemoved(ctx context.Context) error {
	if !l.Raft.About().Authority || !feature.MayWrite(l.Raft.About()) {
		return nil
	}
	members := l.Regions()
	var gone []*catalog.Object
	l.Raft.Read(func(s *state.State) {
		for _, o := range s.Objects(catalog.KindGateway, catalog.KindTunnelGeneration, catalog.KindLanes) {
			if region, _, _ := strings.Cut(o.Name, "/"); !o.Deleted && !slices.Contains(members, region) {
				gone = append(gone, o)
			}
		}
	})
	for _, o := range gone {
		if err := put(ctx, l.Raft, o.ObjectKey, o.Version, nil); err != nil {
			return err
		}
		l.Log.Info("deleted an object of a removed region", "object", o.ObjectKey)
	}
	return nil
}

func read(r Raft, key catalog.ObjectKey) (o *catalog.Object) {
	r.Read(func(s *state.State) { o = s.Object(key) })
	return o
}

func versionOf(o *catalog.Object) catalog.ObjectVersion {
	if o == nil {
		return catalog.ObjectVersion{}
	}
	return o.Version
}

// put writes an object, or deletes it if spec is nil. It fails with [state.ErrConflict] unless the
// object still has the version seen.
func put(ctx context.Context, r Raft, key catalog.ObjectKey, seen catalog.ObjectVersion, spec any) (err error) {
	cmd := &state.PutObject{ObjectKey: key, Seen: &seen, Deleted: spec == nil}
	if spec != nil {
		if cmd.Spec, err = json.Marshal(spec); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	return r.Write(ctx, cmd)
}
