package xdsserver

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
)

func TestClientsWithoutASidecarUseMTLSOnceADefaultHasMadeAllSidecarsStrict(t *testing.T) {
	withPolicy := func(t *testing.T, document string) map[string]string {
		r := newReplica(t, 1, 2)
		set := r.set(0)
		set.Endpoints = slices.Clone(set.Endpoints)
		for i := range set.Endpoints {
			set.Endpoints[i].Sidecar = "web"
		}
		r.put(catalog.Record{Set: set})
		if r.applyDocuments(document) > 0 {
			t.Fatalf("invalid: %s", document)
		}
		r.pass(time.Minute)
		return r.configurations()
	}
	synctest.Test(t, func(t *testing.T) {
		here := withPolicy(t, settingDocument("FederationPolicy", "/all", `{mtls: {mode: Strict}}`))
		elsewhere := withPolicy(t, settingDocument("FederationPolicy", "/all", `{regions: [east], mtls: {mode: Strict}}`))
		for client, sign := range map[string]string{"gRPC": plainCluster + "/mtls-", "Envoy": "UpstreamTlsContext"} {
			if !strings.Contains(here[client], sign) || strings.Contains(elsewhere[client], sign) {
				t.Errorf("%s: expected %s only under the default of the servers' region", client, sign)
			}
		}
	})
}
