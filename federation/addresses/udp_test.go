package addresses

import (
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
)

// WithoutUDP warns only if another replica reaches this one over TCP but not over UDP. If TCP fails too, the problem is not UDP.
func TestWithoutUDP(t *testing.T) {
	now := time.Unix(1000, 0)
	var w Tracker
	w.At.PeerAddress, w.At.GossipAddress = "10.0.0.9:7443", "10.0.0.9:7946"
	// note records the errors that replica b got when it tested this replica, and returns the warning.
	note := func(tcp, udp string) string {
		w.Note("b", &pb.AddressTrial{PeerAddress: "10.0.0.9:7443", GossipAddress: "10.0.0.9:7946", PeerError: tcp, GossipError: udp}, now)
		return w.WithoutUDP(now)
	}
	for _, tt := range []struct {
		tcp, udp    string
		wantWarning bool
	}{
		{tcp: "", udp: "no UDP reply", wantWarning: true},
		{tcp: "refused", udp: "no UDP reply", wantWarning: false},
		{tcp: "", udp: "", wantWarning: false},
	} {
		if got := note(tt.tcp, tt.udp); strings.Contains(got, "UDP between b and this replica (10.0.0.9:7946) does not pass") != tt.wantWarning {
			t.Errorf("TCP error %q, UDP error %q: got %q, want a warning: %t", tt.tcp, tt.udp, got, tt.wantWarning)
		}
	}
}

// A joining replica tests UDP with replica b in both directions: whether b's packet arrived, and whether b answered when asked.
// A missing answer proves that the outbound direction is blocked only if inbound packets are known to arrive.
func TestUDPTrialWarnings(t *testing.T) {
	const (
		inboundBlocked  = "UDP 7946 from b (10.0.0.4) to this machine does not arrive"
		outboundBlocked = "UDP from this machine to b (10.0.0.4) does not arrive"
		noReply         = "UDP from this machine to b (10.0.0.4) gets no answer"
	)
	for name, tt := range map[string]struct {
		trial udpTrial
		want  []string
	}{
		"UDP passes":                         {udpTrial{inboundTested: true, arrived: true, asked: true, answered: true}, nil},
		"nothing arrives here":               {udpTrial{inboundTested: true, asked: true, answered: true}, []string{inboundBlocked}},
		"nothing arrives there":              {udpTrial{inboundTested: true, arrived: true, asked: true}, []string{outboundBlocked}},
		"neither":                            {udpTrial{inboundTested: true, asked: true}, []string{inboundBlocked, noReply}},
		"the admitting replica sent nothing": {udpTrial{asked: true, answered: true}, nil},
		"nothing could be tried":             {udpTrial{}, nil},
	} {
		tt.trial.port, tt.trial.other = "7946", "b (10.0.0.4)"
		got := tt.trial.warnings()
		if len(got) != len(tt.want) {
			t.Errorf("%s: expected %q, found %q", name, tt.want, got)
			continue
		}
		for i := range got {
			if !strings.HasPrefix(got[i], tt.want[i]+", while TCP does: open it in the firewalls") {
				t.Errorf("%s: expected %q, found %q", name, tt.want[i], got[i])
			}
		}
	}
}
