package kubesync

import (
	"errors"
	"testing"
	"time"
)

func keysIn(targets, sources string) string {
	return `{targetRefs: [` + targets + `], apiKeys: {sources: [` + sources + `]}}`
}

const webRoute = `{kind: HTTPRoute, name: web}`

func TestARouteIsNotPublicWhileItsPolicyWaitsForASecret(t *testing.T) {
	for name, before := range map[string]string{
		"a new policy":  "",
		"a new section": `{targetRefs: [` + webRoute + `], compression: {}}`,
		"a new target":  keysIn(`{kind: HTTPRoute, name: other}`, `{secret: first}`),
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(h *harness) {
				h.reportSecret("first")
				if before != "" {
					h.Apply("EdgePolicy", "keys", before)
					h.settle()
				}
				h.Apply("EdgePolicy", "keys", keysIn(webRoute, `{secret: second}`))
				if h.rule().Failure == "" {
					h.Fatal("the route is public")
				}
				h.reportSecret("second")
				if rule := h.rule(); rule.Failure != "" || len(rule.Edge.Keys) != 1 {
					h.Errorf("expected the route to require a key, found %+v", rule)
				}
			})
		})
	}
}

func TestANewSourceOfKeysFailsNoRequest(t *testing.T) {
	scenario(t, func(h *harness) {
		expect := func(sources int) {
			h.Helper()
			if rule := h.rule(); rule.Failure != "" || len(rule.Edge.Keys[0].Spec.APIKeys.Sources) != sources {
				h.Fatalf("expected %d sources, found %+v", sources, rule)
			}
		}
		h.reportSecret("first")
		h.Apply("EdgePolicy", "keys", keysIn(webRoute, `{secret: first}`))
		expect(1)
		h.Apply("EdgePolicy", "keys", keysIn(webRoute, `{secret: first}, {secret: second}`))
		expect(1)
		h.reportSecret("second")
		expect(2)
	})
}

func TestNoRouteIsAddedWhileItsPoliciesCannotBeSeen(t *testing.T) {
	for name, blind := range map[string]func(*harness){
		"an outage":           func(h *harness) { h.SetOutage(errors.New("relisting")) },
		"unreadable policies": func(h *harness) { h.SetMissing("edgepolicies") },
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, func(h *harness) {
				blind(h)
				h.Apply("HTTPRoute", "new", routeToWeb)
				h.Delete("HTTPRoute", "web")
				h.Pass(time.Minute)
				if hosts := h.syncer.Store.Gateway(web).Ports[0].Listeners[0].Hosts; len(hosts) > 0 {
					h.Fatalf("%s is served", hosts[0].Rules[0].Origin)
				}
				h.SetOutage(nil)
				h.SetMissing()
				h.Pass(secretWait)
				if served := h.rule().Origin; served.Name != "new" {
					h.Errorf("expected the new route, found %s", served)
				}
			})
		})
	}
}
