//go:build e2e

package world_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
)

func accept(l net.Listener, serve func(io.ReadWriter)) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			serve(conn)
		}()
	}
}

// readAll returns a call whose answer is all that a server sends.
func readAll(from fleet.Dialer, address string) load.Call {
	return func(ctx context.Context) (string, error) {
		conn, err := from.DialContext(ctx, "tcp", address)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
		text, err := io.ReadAll(conn)
		return string(text), err
	}
}

// took returns the shortest duration of some calls. A busy machine can only make a call longer.
func took(w *world.World, calls int, call load.Call) time.Duration {
	w.Helper()
	shortest := time.Hour
	for range calls {
		began := time.Now()
		_, err := call(w.Context())
		w.Must(err)
		shortest = min(shortest, time.Since(began))
	}
	return shortest
}

// arriving sends 200 datagrams, and returns how many arrive. A link keeps their order, so an end mark follows them.
func arriving(w *world.World, from, to *world.Machine) (count int) {
	w.Helper()
	receiver, err := to.ListenPacket("udp", to.Address()+":0")
	w.Must(err)
	defer receiver.Close()
	sender, err := from.DialContext(w.Context(), "udp", receiver.LocalAddr().String())
	w.Must(err)
	defer sender.Close()
	for range 4 { // in batches, which every buffer has room for
		for range 50 {
			fmt.Fprint(sender, "data")
		}
		w.Await("the end mark", func() error {
			fmt.Fprint(sender, "end")
			w.Must(receiver.SetDeadline(time.Now().Add(100 * time.Millisecond)))
			for buffer := make([]byte, 4); ; count++ {
				if n, _, err := receiver.ReadFrom(buffer); err != nil || n == len("end") {
					return err
				}
			}
		})
	}
	return count
}

func TestALinkHasDelayLossAndABandwidth(t *testing.T) {
	for _, serversRegion := range []string{"west", "east"} {
		t.Run("from west to "+serversRegion, func(t *testing.T) {
			t.Parallel()
			w := world.New(t, "west", "east")
			client := w.Machine("west", "client")
			server := w.Machine(serversRegion, "server")
			bystander := w.Machine(serversRegion, "other")
			server.ServeText(80, "small")
			server.ServeText(81, strings.Repeat("x", 200_000))

			// A request takes two round trips.
			w.Link(client, server, wan.RTT(400*time.Millisecond))
			if d := took(w, 3, client.Get(server.URL(80))); d < 800*time.Millisecond || d >= 1200*time.Millisecond {
				t.Errorf("expected a request to take 800 ms, found %v", d)
			}
			if d := took(w, 3, bystander.Get(server.URL(80))); d >= 400*time.Millisecond {
				t.Errorf("the request of another machine took %v", d)
			}

			w.Link(client, server, wan.Link{Rate: 200_000})
			if d := took(w, 2, client.Get(server.URL(81))); d < time.Second || d >= 2*time.Second {
				t.Errorf("expected the download to take a second, found %v", d)
			}

			w.Link(client, server, wan.Link{Loss: 0.3})
			if n := arriving(w, client, server); n < 110 || n > 170 {
				t.Errorf("expected about 140 of 200 datagrams, found %d", n)
			}

			w.Must(w.Net.Heal())
			if d, n := took(w, 3, client.Get(server.URL(81))), arriving(w, client, server); d >= 800*time.Millisecond || n != 200 {
				t.Errorf("after the healing, a download took %v and %d of 200 datagrams arrived", d, n)
			}
		})
	}
}

func TestALinkSurvivesABootAndANewAddress(t *testing.T) {
	t.Parallel()
	w := world.New(t, "west")
	client := w.Machine("west", "client")
	server := w.Machine("west", "server")
	heir := w.Machine("west", "heir")
	w.Link(client, server, wan.RTT(200*time.Millisecond))
	server.PowerOff()
	server.PowerOn()
	heir.TakeAddress(server.ChangeAddress())
	server.ServeText(80, "server")
	heir.ServeText(80, "heir")
	if d := took(w, 1, client.Get(server.URL(80))); d < 400*time.Millisecond {
		t.Errorf("a request to the server took only %v", d)
	}
	if d := took(w, 3, client.Get(heir.URL(80))); d >= 200*time.Millisecond {
		t.Errorf("a request to the server's old address took %v", d)
	}
}
