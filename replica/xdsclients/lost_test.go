package xdsclients

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// server returns the xDS status of a replica with one connection for each of the given client identities.
func server(name, address string, clients ...string) *pb.XDSServer {
	s := &pb.XDSServer{Replica: name, Address: address}
	for i, account := range clients {
		s.Clients = append(s.Clients, &pb.XDSClient{Identity: account, Address: fmt.Sprint("10.0.0.1:", 1000+i)})
	}
	return s
}

func identities(clients []Client) string {
	var all []string
	for _, c := range clients {
		all = append(all, c.Identity)
	}
	return strings.Join(all, " ")
}

// When a replica leaves, the region remembers its xDS clients, in order to report those that find no other replica. A client is
// missing until it reconnects, or for a day. In the first 15 s (reportAfter), a connection to the leaving replica does not count.
//
// Replica a leaves with the clients x (connected twice) and y. want lists those that are still missing.
func TestClientIsExpectedUntilAnotherReplicaHasIt(t *testing.T) {
	left := time.Unix(1_000_000, 0)
	// The arguments of server are the replica's name, its address, and its clients.
	expected := merge(clientsOf("a", []*pb.XDSServer{server("a", "a:1", "x", "x", "y"), server("b", "b:1", "z")}, left), nil)
	for name, test := range map[string]struct {
		after   time.Duration
		servers []*pb.XDSServer
		want    string
	}{
		"the replica has not gone yet": {
			after:   time.Second,
			servers: []*pb.XDSServer{server("a", "a:1", "x", "y")},
			want:    "x y",
		},
		"y has moved to b": {
			after:   time.Second,
			servers: []*pb.XDSServer{server("b", "b:1", "z", "y")},
			want:    "x",
		},
		// At first a's own clients count as missing. After reportAfter, a has evidently stayed or joined again.
		"a replica named a serves x again": {after: time.Minute, servers: []*pb.XDSServer{server("a", "a:1", "x")}, want: "y"},
		"a day has passed":                 {after: forgetAfter, want: ""},
	} {
		if found := identities(stillMissing(expected, test.servers, left.Add(test.after))); found != test.want {
			t.Errorf("%s: expected %q, found %q", name, test.want, found)
		}
	}
}

// clientsOf lists the clients that could be lost when replica a leaves. Here a and b both serve at peers:1, as pods behind a Service do,
// so the client x of a finds b by itself.
func TestClientsOfASharedNameAreNotExpected(t *testing.T) {
	if found := clientsOf("a", []*pb.XDSServer{server("a", "peers:1", "x"), server("b", "peers:1")}, time.Now()); found != nil {
		t.Errorf("expected no clients, found %v", found)
	}
}

// When a replica leaves, the region stores a list of its xDS clients, in order to report those that never reach another replica.
// merge must cut that list to the size of one stored object, even if all fields are long. It puts sidecars last, because they
// usually find another replica themselves, whereas other clients have fixed addresses in their bootstrap.
// Here only the last client is not a sidecar, so it must come first.
func TestLongestListFitsAnObjectAndPrefersFixedBootstraps(t *testing.T) {
	var clients []Client
	for i := range 3 * maxClients {
		c := clientOf(&pb.XDSClient{
			Identity: fmt.Sprintf("%0300d", i),
			Address:  "[2001:db8:1111:2222:3333:4444:5555:6666]:1",
			Node:     strings.Repeat("n", 200),
		})
		c.Replica = strings.Repeat("r", 63)
		c.Sidecar = i < 3*maxClients-1
		clients = append(clients, c)
	}
	merged := merge(clients, nil)
	text, err := json.Marshal(spec{merged})
	if err != nil || len(text) > catalog.MaxSpec || merged[0].Sidecar {
		t.Errorf("expected at most MaxSpec bytes and no sidecar first, found %d bytes, %v, and first %+v", len(text), err, merged[0])
	}
}
