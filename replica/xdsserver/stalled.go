package xdsserver

import (
	"slices"
	"time"

	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// stallTimeout is how long a gRPC client may take to subscribe to the resources that a listener names.
const stallTimeout = 5 * time.Second

// unsubscribed returns the resources that a gRPC client needs for what it has accepted, and does not
// watch. It gets no updates of them. grpc-go ends up like this with several entries in xds_servers;
// see replicalist.go.
func (c *client) unsubscribed(now time.Time) (names []string) {
	if c.traits.Wildcards || now.Sub(c.lastAsked) < stallTimeout {
		return nil
	}
	need := func(k translate.Kind, name string) {
		if c.subscriptions[k].watched[name] == nil {
			names = append(names, k.String()+" "+name)
		}
	}
	for _, r := range c.subscriptions[translate.LDS].accepted() {
		for _, cluster := range r.Clusters {
			need(translate.CDS, cluster)
		}
		if r.HasRoutes {
			need(translate.RDS, r.Name)
		}
	}
	for _, r := range c.subscriptions[translate.CDS].accepted() {
		need(translate.EDS, ir.BaseName(r.Name))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// accepted returns the resources that the client has acknowledged.
func (s *subscription) accepted() (out []*translate.Resource) {
	for name, have := range s.held {
		if have.resource != nil && s.repliedTo(name) && s.refused[name] == "" {
			out = append(out, have.resource)
		}
	}
	return out
}
