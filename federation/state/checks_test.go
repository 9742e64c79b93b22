package state

import (
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// putWithCheck returns a command with a set whose health check has the given details.
func putWithCheck(d catalog.CheckDetail) *PutSets {
	cmd := putSet("west-1", "file", "checkout", "e1")
	cmd.Upserts[0].Check = &catalog.Check{}
	cmd.Upserts[0].Check.Ask(catalog.CheckHTTP, d)
	cmd.Upserts[0].AffinitySeconds = 60
	return cmd
}

// A command requires the newest protocol version that any of its fields needs. The details of a health check need raftprotocol.CheckDetails.
// putWithCheck also sets session affinity, so without details the command still requires raftprotocol.Affinity, an earlier version.
func TestCheckDetailRequiresProtocol(t *testing.T) {
	for _, c := range []struct {
		detail catalog.CheckDetail
		want   int
	}{{catalog.CheckDetail{}, raftprotocol.Affinity}, {catalog.CheckDetail{TLS: true}, raftprotocol.CheckDetails}} {
		env, err := NewEnvelope(Meta{ID: "x", Time: testTime}, putWithCheck(c.detail))
		if err != nil || env.Version != c.want {
			t.Errorf("%+v: expected protocol %d, found %d, %v", c.detail, c.want, env.Version, err)
		}
		if c.detail == (catalog.CheckDetail{}) && strings.Contains(string(env.Body), "detail") {
			t.Errorf("older replicas halt at a field that they do not know: %s", env.Body)
		}
	}
}

// A health check with details, such as TLS, is refused until the region's only replica supports raftprotocol.CheckDetails.
func TestCheckDetailIsRefusedWithOlderReplica(t *testing.T) {
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = raftprotocol.Properties // the version before raftprotocol.CheckDetails
	f.mustApply(&UpdateReplica{onlyReplica})
	detail := catalog.CheckDetail{TLS: true, ServerName: "shop.example", Headers: "A: b\n"}
	f.mustRefuse(putWithCheck(detail), ErrProtocol)
	f.mustApply(putWithCheck(catalog.CheckDetail{}))
	onlyReplica.MaxProtocol = raftprotocol.CheckDetails
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithCheck(detail))
	check := f.state.Set(putWithCheck(detail).Upserts[0].SetKey).Check
	// A check with TLS is stored as a TCP check, which older releases can run. Its real kind is in the details.
	detail.Kind = catalog.CheckHTTP
	if check.Detail != detail || check.Kind != catalog.CheckTCP || f.state.About().Protocol != raftprotocol.CheckDetails {
		t.Fatalf("got check %+v and protocol %d, want a TCP check with all details, and protocol 5", check, f.state.About().Protocol)
	}
	f.mustRefuse(putWithCheck(catalog.CheckDetail{TLS: true, CA: strings.Repeat("x", catalog.MaxCheckCA+1)}), ErrInvalid)
}
