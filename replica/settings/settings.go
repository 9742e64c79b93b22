// Package settings reports the fields of the configuration that must agree between replicas, and do not. It also tells the command
// line where resolvers should forward the zone.
package settings

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/settingspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/peering/exchange"
	"github.com/federator/federator/signals/health"
)

var codeDiffers = problem.Replicas.Declare("setting-differs", problem.Error|problem.Warning, "Replicas are configured differently",
	problem.See("configuration.md#settings-that-must-agree"), problem.Has(problem.HurtsAsError))

// Scope says among which replicas a setting must agree.
type Scope string

// The values of [Scope].
const (
	Federation Scope = "the federation"
	Region     Scope = "a region"
	Cluster    Scope = "a cluster"
)

// Setting is a field of a replica's configuration.
type Setting struct {
	Name, Value string
	Scope       Scope
	// Effect says what goes wrong if it differs. IsSevere is true if calls then fail.
	Effect   string
	IsSevere bool
}

// askTimeout is short, because other checks report a replica that does not answer.
const askTimeout = 500 * time.Millisecond

// Service compares the settings of a replica with those of the others.
type Service struct {
	settingspb.UnimplementedSettingsServer
	*exchange.Exchange
	// Zone, TTL and InPod describe the replica's DNS server.
	Zone  string
	TTL   time.Duration
	InPod bool

	own atomic.Pointer[[]Setting]
}

// Set replaces the replica's settings. It must be called before the replica serves.
func (s *Service) Set(own []Setting) { s.own.Store(&own) }

// Feature returns the service and its check.
func (s *Service) Feature() feature.Feature {
	return feature.Feature{
		Register: func(r grpc.ServiceRegistrar) { settingspb.RegisterSettingsServer(r, s) },
		Snapshot: func() feature.Snapshot { return s },
	}
}

// Get implements [settingspb.SettingsServer].
func (s *Service) Get(context.Context, *settingspb.GetRequest) (*settingspb.Values, error) {
	out := &settingspb.Values{Replica: s.Members.Self.Name, Cluster: s.Members.Self.Cluster, Values: map[string]string{}}
	for _, setting := range *s.own.Load() {
		out.Values[setting.Name] = setting.Value
	}
	return out, nil
}

// Examine implements [feature.Snapshot]. Only the result of [Service.Investigate] finds something.
func (s *Service) Examine(*feature.Facts) []feature.Problem { return nil }

// Investigate implements [health.Investigator]. It asks the region's other replicas, and one replica of each other region.
func (s *Service) Investigate(ctx context.Context, _ map[health.Destination]health.Traffic) feature.Snapshot {
	get := func(ctx context.Context, conn *grpc.ClientConn, _ exchange.Source) (*settingspb.Values, error) {
		return settingspb.NewSettingsClient(conn).Get(ctx, &settingspb.GetRequest{})
	}
	found := &Comparison{Own: *s.own.Load()}
	sources := append(exchange.Replicas(s.Members.Siblings()), s.Regions(s.Members.Others())...)
	for _, reply := range exchange.Ask(ctx, s.Exchange, sources, askTimeout, get) {
		if reply.Err == nil {
			found.Others = append(found.Others, Replica{Region: reply.Region, Values: reply.Answer})
		}
	}
	return found
}

// Replica has the settings of another replica.
type Replica struct {
	Region string
	*settingspb.Values
}

// Comparison has the settings of this replica, and of those that have answered.
type Comparison struct {
	Own    []Setting
	Others []Replica
}

// Examine implements [feature.Snapshot].
func (c *Comparison) Examine(facts *feature.Facts) (out []feature.Problem) {
	for _, setting := range c.Own {
		replicas := c.replicasByValue(setting, facts)
		if len(replicas) == 1 {
			continue
		}
		var found []string
		for _, value := range slices.Sorted(maps.Keys(replicas)) {
			found = append(found, fmt.Sprintf("%.200q on %s", value, brief.List(replicas[value], feature.MaxListed)))
		}
		p := feature.Problem{
			Severity: feature.Warning,
			Code:     codeDiffers,
			Subject:  "setting " + setting.Name,
			Affects:  feature.OfRegion(facts.Region),
			Expected: "the same value on all replicas of " + string(setting.Scope),
			Found:    strings.Join(found, "; ") + "; " + setting.Effect,
			Action:   "correct " + setting.Name + " in the configuration file or the flags of the agents that differ, and restart them in turn",
		}
		if setting.IsSevere {
			p.Severity = feature.Error
		}
		out = append(out, p)
	}
	return out
}

// replicasByValue groups the replicas in the scope of a setting. It leaves out those to which the setting does not apply.
func (c *Comparison) replicasByValue(setting Setting, facts *feature.Facts) map[string][]string {
	replicas := map[string][]string{setting.Value: {facts.Region + "/" + facts.Replica}}
	for _, other := range c.Others {
		value, applies := other.GetValues()[setting.Name]
		inRegion := other.Region == facts.Region
		inScope := setting.Scope == Federation || inRegion && (setting.Scope == Region || other.GetCluster() == facts.Cluster)
		if applies && inScope {
			replicas[value] = append(replicas[value], other.Region+"/"+other.GetReplica())
		}
	}
	return replicas
}
