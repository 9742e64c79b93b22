package enroll_test

import (
	"net"
	"strings"
	"testing"

	"github.com/federator/federator/peering/enroll"
)

// freeAddress returns a local address whose TCP and UDP ports are unused.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 100 {
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		address := tcp.Addr().String()
		udp, err := net.ListenPacket("udp", address)
		_ = tcp.Close()
		if err == nil {
			_ = udp.Close()
			return address
		}
	}
	t.Fatal("expected a port that is free for TCP and UDP, found none")
	return ""
}

// During a join, the server connects back to the joiner's TCP and UDP addresses, and warns about those that it cannot reach. If
// only UDP is blocked there is no warning, because the joiner sees that itself. The test simulates a blocked port by listening
// on a port other than the advertised one.
func TestTrialTestsTheJoinersAddresses(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		listens          bool // whether the joiner starts a Trial
		tcpOpen, udpOpen bool
		want             []string // a part of each warning
		arrived          bool     // the joiner has received the server's UDP packet
		known            bool     // the server has connected over TCP, so the joiner knows that the test ran
	}{
		"both are reached":           {tcpOpen: true, udpOpen: true, listens: true, want: nil, arrived: true, known: true},
		"UDP is blocked":             {tcpOpen: true, listens: true, want: nil, known: true},
		"TCP is blocked":             {udpOpen: true, listens: true, want: []string{"over TCP"}, arrived: true, known: false},
		"both are blocked":           {listens: true, want: []string{"over TCP", "over UDP"}, known: false},
		"it does not ask for trials": {want: nil, known: false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			r := request(t, "us-west", "west-1", "b")
			r.Replica.PeerAddress = freeAddress(t)
			r.Replica.GossipAddress = freeAddress(t)
			if tt.listens {
				peer, gossip := r.Replica.PeerAddress, r.Replica.GossipAddress
				if !tt.tcpOpen {
					peer = "127.0.0.1:0"
				}
				if !tt.udpOpen {
					gossip = "127.0.0.1:0"
				}
				trial, err := enroll.ListenForTrial(peer, gossip)
				if err != nil {
					t.Fatal(err)
				}
				defer trial.Close()
				r.Trial = trial
			}
			result, err := joiner().Join(t.Context(), w.issue(w.address), r)
			if err != nil {
				t.Fatal(err)
			}
			if r.Trial != nil {
				if arrived, known := r.Trial.Arrived(); arrived != tt.arrived || known != tt.known {
					t.Errorf("expected the joiner to see UDP arrive: %v, known: %v; found %v, %v", tt.arrived, tt.known, arrived, known)
				}
			}
			if len(result.Warnings) != len(tt.want) {
				t.Fatalf("expected %d warnings, found %q", len(tt.want), result.Warnings)
			}
			for i, want := range tt.want {
				if !strings.Contains(result.Warnings[i], want) {
					t.Errorf("expected a warning that contains %q, found %q", want, result.Warnings[i])
				}
			}
		})
	}
}

// A region that was created with a loopback address works until a replica joins from another machine.
func TestJoinExplainsLoopbackAddressInToken(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	tok := w.issue(freeAddress(t)) // names a loopback address at which nothing listens
	_, err := joiner().Join(t.Context(), tok, request(t, "us-west", "west-1", "b"))
	if err == nil || !strings.Contains(err.Error(), "127.0.0.1 is this machine itself") || !strings.Contains(err.Error(), "--peer-address") {
		t.Errorf("expected to hear what is wrong with the address, found %v", err)
	}
}
