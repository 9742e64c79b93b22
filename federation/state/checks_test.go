package state

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

// putWithCheck returns a command with a set whose health check has the given details.
func putWithCheck(d catalog.CheckDetail) *PutSets {
	cmd := putSet("west-1", "file", "checkout", "e1")
	cmd.Upserts[0].Check = &catalog.Check{}
	cmd.Upserts[0].Check.Ask(catalog.CheckHTTP, d)
	cmd.Upserts[0].AffinitySeconds = 60
	return cmd
}

// A command requires the newest protocol version that any of its fields needs. The details of a health check need ChecksProtocol.
// putWithCheck also sets session affinity, so without details the command still requires AffinityProtocol, an earlier version.
func TestCheckDetailRequiresProtocol(t *testing.T) {
	for _, c := range []struct {
		detail catalog.CheckDetail
		want   int
	}{{catalog.CheckDetail{}, AffinityProtocol}, {catalog.CheckDetail{TLS: true}, ChecksProtocol}} {
		env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithCheck(c.detail))
		if err != nil || env.Version != c.want {
			t.Errorf("%+v: expected protocol %d, found %d, %v", c.detail, c.want, env.Version, err)
		}
		if c.detail == (catalog.CheckDetail{}) && strings.Contains(string(env.Body), "detail") {
			t.Errorf("older replicas halt at a field that they do not know: %s", env.Body)
		}
	}
}

// A health check with details, such as TLS, is refused until the region's only replica supports ChecksProtocol.
func TestCheckDetailIsRefusedWithOlderReplica(t *testing.T) {
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = PropertiesProtocol // the version before ChecksProtocol
	f.mustApply(&UpdateReplica{onlyReplica})
	detail := catalog.CheckDetail{TLS: true, ServerName: "shop.example", Headers: "A: b\n"}
	f.mustRefuse(putWithCheck(detail), ErrProtocol)
	f.mustApply(putWithCheck(catalog.CheckDetail{}))
	onlyReplica.MaxProtocol = ChecksProtocol
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithCheck(detail))
	check := f.state.Set(putWithCheck(detail).Upserts[0].SetKey).Check
	// A check with TLS is stored as a TCP check, which older releases can run. Its real kind is in the details.
	detail.Kind = catalog.CheckHTTP
	if check.Detail != detail || check.Kind != catalog.CheckTCP || f.state.About().Protocol != ChecksProtocol {
		t.Fatalf("got check %+v and protocol %d, want a TCP check with all details, and ChecksProtocol", check, f.state.About().Protocol)
	}
	// An older release that reads the check from a snapshot or from another region must get one that it can run.
	b, err := json.Marshal(check.Plain())
	if err != nil || !strings.Contains(string(b), `"kind":"tcp"`) || strings.Contains(string(b), "detail") {
		t.Fatalf("got %s, %v; want a TCP check without details", b, err)
	}
	f.mustRefuse(putWithCheck(catalog.CheckDetail{TLS: true, CA: strings.Repeat("x", catalog.MaxCheckCA+1)}), ErrInvalid)
}
