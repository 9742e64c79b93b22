package preview

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/plaintext"
	"github.com/federator/federator/mesh/strictmtls"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/signals/loadreport"
)

func TestJudgeInClustersReplacesTheObjectsOfThoseClusters(t *testing.T) {
	const (
		exempting = "{spec: {mtls: {mode: Strict, exempt: [{service: shop/web}]}}}"
		open      = "{spec: {access: {allow: [{ports: [80]}]}}}"
		closed    = "federationpolicy all {access: {defaultDeny: true}}"
	)
	inBoth := func(spec string) []string {
		return []string{"clusterfederationpolicy west-1/all " + spec, "clusterfederationpolicy east-1/all " + spec}
	}
	for _, c := range []struct {
		name     string
		stored   []string
		write    string
		clusters []string
		refused  bool
	}{
		{"an allow rule is removed in one of two clusters", inBoth(open), closed, []string{"west-1"}, false},
		{"it is removed in both", inBoth(open), closed, []string{"east-1", "west-1"}, true},
		{"it is removed in those that have the object", inBoth(open), closed, nil, true},
		{"no cluster has the object", nil, closed, nil, false},
		{"another cluster creates it", nil, closed, []string{"east-1"}, true},
		{"an exemption is removed in one cluster", inBoth(exempting), "federationpolicy all {mtls: {mode: Strict}}", []string{"east-1"}, true},
		{
			"an AccessPolicy is tightened", []string{"clusteraccesspolicy west-1/shop/web {spec: {allow: [{ports: [80]}]}}"},
			"accesspolicy shop/web {allow: [{ports: [81]}]}", nil, true,
		},
		{"another cluster's AccessPolicy is tightened", nil, "accesspolicy shop/web {defaultDeny: true}", []string{"east-1"}, false},
		{
			"an exemption is deleted",
			[]string{"federationpolicy all {mtls: {mode: Strict}}", "clusternamespacepolicy west-1/shop/open {spec: {mtls: {mode: Permissive}}}"},
			"namespacepolicy shop/open", []string{"west-1"}, true,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			preview, err := withPlaintextCaller(federation(t, c.stored...)).judgeInClusters(t.Context(),
				&kindspb.JudgeRequest{Writes: writesOf(t, c.write), Clusters: c.clusters})
			if err != nil {
				t.Fatal(err)
			}
			if refused := len(preview.GetCalls()) > 0; refused != c.refused {
				t.Errorf("the preview is %v, want a refused call: %t", preview, c.refused)
			}
		})
	}
}

// withPlaintextCaller returns a replica that has seen a call to shop/web.
func withPlaintextCaller(c *catalog.Catalog) *Previewer {
	log := &plaintext.Table{}
	source := plaintext.Source{Address: netip.MustParseAddr("10.9.9.9")}
	log.Record(shop("web"), plaintext.Caller{Source: source, Port: 80, LastSeen: time.Now(), SentData: true, Connections: 1})
	return &Previewer{
		TrustDomain: domain,
		XDSClients:  func(context.Context) []*pb.XDSServer { return nil },
		Surveyor:    &strictmtls.Surveyor{Members: &membership.Members{Self: self}, Catalog: c, Log: log, Load: loadreport.NewStore()},
	}
}

func TestJudgeLeavesOutEgressGateways(t *testing.T) {
	const gateway = "egressgateway exit {service: shop/rpc, namespaces: [shop], regions: [{name: west, exitAddresses: [203.0.113.7]}]}"
	mentionsGateway := func(stored ...string) bool {
		preview, err := withPlaintextCaller(federation(t, stored...)).judge(t.Context(),
			&kindspb.JudgeRequest{Writes: writesOf(t, "federationpolicy all {mtls: {mode: Strict}}")})
		if err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(append(preview.Obstacles(), preview.GetUnknown()...), func(line string) bool { return strings.Contains(line, "shop/rpc") })
	}
	if !mentionsGateway() || mentionsGateway(gateway) {
		t.Error("the preview should mention the service only if it is not that of an egress gateway")
	}
}

func TestDescribeNamesLocalServicesInWords(t *testing.T) {
	call := &kindspb.RefusedCall{Caller: "a/b", Region: "west", Service: "m/s(local)", PerSecond: 1, Unit: "requests", Reason: "no rule"}
	if got, want := call.Describe(), "a/b in region west to the local Service m/s, 1.00 requests/s: no rule"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
