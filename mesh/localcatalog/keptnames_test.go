package localcatalog

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

func (w *world) keep(form catalog.KeptName) {
	own := exported(cluster, "shop/web", false)
	own.Set.Properties = &catalog.Properties{KeptName: form}
	w.federate(own, exported("west-2", "shop/web", false, federatedEndpoint("10.1.0.1", "web-abroad")))
}

func TestASidecarFollowsAKeptNameWithMTLS(t *testing.T) {
	const local, federated = "balanced [web@10.0.0.1:8080]", "federated shop/web"
	toItself := route("shop/r", "shop/web", backend("shop/web", 1))
	for name, c := range map[string]struct {
		form     catalog.KeptName
		state    State
		edit     func(*Service)
		route    *traffic.Object
		at, want string
	}{
		"the name is not kept":     {state: NotReady, edit: func(s *Service) { s.Overflows = true }, want: "direct [shop/web]"},
		"the own pods suffice":     {form: catalog.KeptOverflow, want: local},
		"no own pod is ready":      {form: catalog.KeptOverflow, state: NotReady, want: federated},
		"some calls overflow":      {form: catalog.KeptOverflow, edit: func(s *Service) { s.Overflows = true }, want: federated},
		"the full form":            {form: catalog.KeptFull, want: federated},
		"a local route":            {form: catalog.KeptFull, route: toItself, want: local},
		"a local route has no pod": {form: catalog.KeptOverflow, state: NotReady, route: toItself, want: federated},
		"a local route needs no pod": {
			form: catalog.KeptOverflow, state: NotReady, route: route("shop/r", "shop/web", backend("shop/v2", 1)), want: "balanced [10.0.0.2:8080]",
		},
		"a consumer route": {form: catalog.KeptFull, route: route("client/r", "shop/web", backend("shop/web", 1)), want: local},
		"a consumer route has no pod": {
			form: catalog.KeptFull, state: NotReady, route: route("client/r", "shop/web", backend("shop/web", 1)), want: federated,
		},
		"session affinity": {
			form: catalog.KeptOverflow, state: NotReady, want: "direct [shop/web-abroad]",
			edit: func(s *Service) { s.Affinity, s.NodeChooses = true, true },
		},
		"a filtered external address": {
			form: catalog.KeptOverflow, state: NotReady, at: "192.0.2.1:80", want: "direct [shop/web-abroad]",
			edit: func(s *Service) { s.External, s.FiltersExternal = addresses("192.0.2.1"), true },
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld()
			w.SetPod(aPod("shop/web-1", "web", "10.0.0.1"))
			w.SetService(aService("shop/v2", "10.96.0.2", endpoint("10.0.0.2", Ready)))
			s := aService("shop/web", "10.96.0.1", endpoint("10.0.0.1", c.state))
			if c.edit != nil {
				c.edit(&s)
			}
			w.SetService(s)
			if c.route != nil {
				w.SetObjects(Objects{Traffic: []*traffic.Object{c.route}})
			}
			if c.at == "" {
				c.at = "10.96.0.1:80"
			}
			before := w.call(c.at, "client")
			w.keep(c.form)
			expect(t, w.call(c.at, "client"), c.want)
			w.federate()
			expect(t, w.call(c.at, "client"), before)
		})
	}
}
