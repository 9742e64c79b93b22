package corekinds

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestLargeDocumentsAreWrittenInSeveralWholeCommands(t *testing.T) {
	var sets []catalog.EndpointSet
	for i := range 1201 {
		sets = append(sets, set(fmt.Sprintf("s%d", i)))
	}
	total := 0
	for _, part := range batches(sets) {
		if len(part) == 0 || len(part) > maxSetsAtOnce {
			t.Errorf("a part of %d sets", len(part))
		}
		total += len(part)
	}
	if total != len(sets) {
		t.Errorf("expected %d sets, found %d", len(sets), total)
	}
	big := set("big")
	for i := range 9000 {
		big.Endpoints = append(big.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: netip.MustParseAddr("10.0.0.1"), Weight: 1,
			Hostname: strings.Repeat("h", 60)})
	}
	if parts := batches([]catalog.EndpointSet{big, big, big}); len(parts) != 3 {
		t.Errorf("expected a command for each large set, found %d", len(parts))
	}
	if parts := batches(nil); parts != nil {
		t.Errorf("expected none, found %v", parts)
	}
}

func set(name string) catalog.EndpointSet {
	return catalog.EndpointSet{
		SetKey:    catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "shop", Name: name}},
		Source:    sourceAPI,
		Endpoints: []catalog.Endpoint{{ID: "10.0.0.1", Address: netip.MustParseAddr("10.0.0.1"), Weight: 1}},
	}
}
