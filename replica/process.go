package replica

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/peering/membership"
)

// Process connects a replica to the process that runs it. All fields are optional.
type Process struct {
	// Reload delivers a configuration that was read again. The replica applies the fields that [Changed]
	// lists as reloadable, and reads its services file again.
	Reload <-chan Config
	// Moved delivers new advertised addresses. An empty field keeps its value. If an address has changed, the
	// replica restarts within the process. The same holds for the zone. Siblings and XDS are ignored.
	Moved <-chan Advertise
	// Waiting is called with the conditions that keep the replica from being ready, first at startup and then
	// at every change. An empty list means that it is ready.
	Waiting func([]string)
	// Metrics, if set, are the metrics of the process. The replica serves them with its own.
	Metrics prometheus.Collector
}

// reloadable lists the configuration fields that can change without a restart. The process applies log.level itself.
var reloadable = []string{"dns.resolvers", "dns.trustedECS", "log.level"}

// Changed returns the fields that differ between two configurations, which must have their defaults. It
// separates the fields that can be reloaded from those that require a restart of the process.
func Changed(before, after Config) (live, restart []string) {
	oldValues, newValues := fields(before), fields(after)
	all := maps.Clone(oldValues)
	maps.Copy(all, newValues)
	for _, field := range slices.Sorted(maps.Keys(all)) {
		switch {
		case reflect.DeepEqual(oldValues[field], newValues[field]): // unchanged
		case slices.Contains(reloadable, field):
			live = append(live, field)
		default:
			restart = append(restart, field)
		}
	}
	return live, restart
}

// fields returns the values of a configuration by name, such as dns.ttl.
func fields(c Config) map[string]any {
	out := map[string]any{}
	text, _ := json.Marshal(c) // cannot fail: Config has only plain values
	var flatten func(prefix string, value any)
	flatten = func(prefix string, value any) {
		group, ok := value.(map[string]any)
		if !ok {
			out[prefix] = value
			return
		}
		for name, v := range group {
			if prefix != "" {
				name = prefix + "." + name
			}
			flatten(name, v)
		}
	}
	var all any
	_ = json.Unmarshal(text, &all) // just marshaled
	flatten("", all)
	return out
}

// applyReloads applies reloaded configurations. It stops the replica if its advertised address has changed.
func (r *Replica) applyReloads(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case c := <-r.process.Reload:
			// No lock is needed: nothing reads these two fields until the replica restarts within the process.
			r.cfg.DNS.TrustedECS, r.cfg.DNS.Resolvers = c.DNS.TrustedECS, c.DNS.Resolvers
			r.settings.Set(r.cfg.sharedSettings())
			if r.dns != nil {
				r.dns.SetResolvers(c.DNS.TrustedECS, c.DNS.Resolvers)
			}
			if r.services != nil {
				r.services.Reread()
			}
		case a := <-r.process.Moved:
			if !membership.SameRecord(a.applyTo(r.info.Replica), r.info.Replica) {
				r.moved = a
				return addresses.ErrMoved
			}
		}
	}
}
