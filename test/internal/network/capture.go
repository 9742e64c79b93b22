package network

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/federator/federator/test/internal/network/plaintext"
)

// Capture searches the packets on the links of hosts for a marker. Loopback is no link, so it does not see what a program
// and its sidecar say to each other.
type Capture struct {
	taps    []*tap
	readers sync.WaitGroup

	mu      sync.Mutex // guards what follows, and is held while a tap is read
	scanner *plaintext.Scanner
	packets int
	err     error
}

// Capture starts to search what the hosts send and receive. Without hosts it searches every link of the network, also
// those of later hosts. The caller must close the capture.
func (n *Network) Capture(marker string, hosts ...*Host) (*Capture, error) {
	if marker == "" {
		return nil, errors.New("a capture needs a marker")
	}
	c := &Capture{scanner: plaintext.New(marker)}
	for _, r := range n.regions {
		var ports []int
		for _, h := range hosts {
			if h.region == r {
				ports = append(ports, h.port)
			}
		}
		if len(hosts) > 0 && len(ports) == 0 {
			continue
		}
		t, err := r.ns.openTap(func(link int, toHost bool) bool {
			if len(hosts) == 0 {
				return link >= firstPort && !toHost // every packet comes from some host
			}
			return slices.Contains(ports, link)
		})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("capture the packets of region %s: %w", r.name, err), c.Close())
		}
		c.taps = append(c.taps, t)
		c.readers.Go(func() { t.whenReadable(func() { c.drain(t) }) })
	}
	return c, nil
}

// drain searches the packets that wait in a tap.
func (c *Capture) drain(t *tap) {
	for more := true; more; {
		c.mu.Lock()
		packet, err := t.next()
		if packet != nil {
			c.packets++
			c.scanner.Scan(packet)
		}
		if c.err == nil {
			c.err = err
		}
		c.mu.Unlock()
		more = packet != nil
	}
}

// Plaintext returns the flows that have carried the marker so far. It fails if an empty result would prove nothing:
// if the capture has missed packets, or has seen none.
func (c *Capture) Plaintext() ([]plaintext.Flow, error) {
	for _, t := range c.taps {
		c.drain(t)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.taps {
		c.err = errors.Join(c.err, t.checkDrops())
	}
	if c.err == nil && c.packets == 0 {
		return nil, errors.New("the capture has seen no packet")
	}
	return c.scanner.Found(), c.err
}

// Close ends the capture.
func (c *Capture) Close() error {
	var errs []error
	for _, t := range c.taps {
		errs = append(errs, t.close())
	}
	c.readers.Wait()
	return errors.Join(errs...)
}
