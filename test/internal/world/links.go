package world

import (
	"github.com/federator/federator/test/internal/network"
	"github.com/federator/federator/test/internal/network/plaintext"
	"github.com/federator/federator/test/internal/network/wan"
)

// Link sets the delay, the loss and the bandwidth between two machines, for each direction. Machines of different regions
// have the link between their regions, so it changes for their other machines too.
func (w *World) Link(a, b *Machine, l wan.Link) {
	w.Helper()
	from, to := a.Host(), b.Host()
	if a.region == b.region {
		w.Must(from.SetLink(to, l))
		return
	}
	w.Must(w.Net.SetBoth(a.region, b.region, l))
}

// CutFrom drops all packets between the machine and the others, until the network is healed.
func (m *Machine) CutFrom(others ...*Machine) {
	m.w.Helper()
	m.w.Must(m.Host().CutFrom(hostsOf(others)...))
}

func hostsOf(machines []*Machine) (hosts []*network.Host) {
	for _, m := range machines {
		hosts = append(hosts, m.Host())
	}
	return hosts
}

// Capture searches links for a marker until the test ends.
type Capture struct {
	w       *World
	capture *network.Capture
}

// Capture starts to search the links of some machines, or without any all links of the world. Put the marker into a body,
// because HTTP/2 compresses headers.
func (w *World) Capture(marker string, machines ...*Machine) *Capture {
	w.Helper()
	if w.Net == nil {
		w.Fatal("a capture needs network namespaces: use world.New instead of world.OnLoopback")
	}
	c, err := w.Net.Capture(marker, hostsOf(machines)...)
	w.Must(err)
	w.Cleanup(func() { _ = c.Close() })
	return &Capture{w: w, capture: c}
}

// Plaintext returns the connections on which the marker has been readable so far. It ends the test if the capture has
// missed packets or has seen none.
func (c *Capture) Plaintext() []plaintext.Flow {
	c.w.Helper()
	flows, err := c.capture.Plaintext()
	c.w.Must(err)
	return flows
}
