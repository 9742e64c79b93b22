//go:build e2e

package network

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

func TestACaptureThatProvesNothingFails(t *testing.T) {
	n := Need(t, 1, "west", "east")
	h, err := n.Host("west", "a")
	must.OK(t, err)
	c, err := n.Capture("marker", h)
	must.OK(t, err)
	defer c.Close()
	failsWith := func(words string) {
		t.Helper()
		if _, err := c.Plaintext(); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("expected an error with %q, found %v", words, err)
		}
	}
	failsWith("no packet")

	receiver, err := n.Host("west", "b")
	must.OK(t, err)
	conn, err := h.ListenPacket("udp", ":0")
	must.OK(t, err)
	defer conn.Close()
	send := func() {
		for range 100 {
			_, err := conn.WriteTo(make([]byte, 1000), &net.UDPAddr{IP: receiver.IP().AsSlice(), Port: 9})
			must.OK(t, err)
		}
	}
	send()
	await.Until(t, 10*time.Second, "a result", func() error {
		_, err := c.Plaintext()
		return err
	})

	// The reader is paused, and the kernel has no room.
	must.OK(t, c.taps[0].setBuffer(1))
	func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		send()
	}()
	failsWith("has missed")
	failsWith("has missed") // the kernel reports it only once
}
