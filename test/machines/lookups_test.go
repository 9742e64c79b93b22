//go:build e2e

package machines

import (
	"fmt"
	"net"
	"testing"

	"github.com/federator/federator/test/internal/world"
)

func TestAProgramsLookupIsCapturedAfterAnotherProcessHasUsedItsPort(t *testing.T) {
	t.Parallel()
	w := world.Start(t, world.Region{Name: "west"})
	w.Machine("west", "server").As("shop/web").Serve("shop/web", 8080, "hello")
	m := w.Machine("west", "client")
	call := m.AsCaller("shop/frontend").Program("--mesh").Get(world.URL("shop/web", 8080))
	w.AwaitAnswer(call, "hello")

	const first, last = 20000, 20199
	m.Exec("sh", "-c", fmt.Sprint("echo ", first, last, " >/proc/sys/net/ipv4/ip_local_port_range")).OK(t)
	for port := first; port <= last; port++ {
		socket, err := m.ListenPacket("udp", fmt.Sprint(m.IP(), ":", port))
		w.Must(err)
		_, err = socket.WriteTo([]byte("a query"), &net.UDPAddr{IP: w.Outside("west").IP().AsSlice(), Port: 53})
		w.Must(err)
		w.Must(socket.Close())
	}
	for range 10 {
		w.Must(world.Expect(call, "hello"))
	}
}
