package network

import (
	"errors"
	"fmt"
	"slices"

	"github.com/federator/federator/test/internal/network/wan"
)

// SetLink changes how packets travel between two hosts of one region, in both directions, until [Network.Heal]. The hosts
// then reach each other's addresses through this process, and not directly over the bridge.
func (h *Host) SetLink(other *Host, l wan.Link) error {
	r := h.region
	if other == h || other.region != r {
		return fmt.Errorf("expected two hosts of one region, found %v and %v; Network.Set changes the link between regions", h, other)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.setLink(h, other, l); err != nil {
		return err
	}
	if !slices.Contains(h.linked, other) {
		h.linked = append(h.linked, other)
		other.linked = append(other.linked, h)
	}
	return r.routeLinks(h, true)
}

func (r *region) setLink(a, b *Host, l wan.Link) error {
	return r.carrier.with(func(router *wan.Router) error {
		router.Connect(a.String(), b.String())
		return errors.Join(router.Set(a.String(), b.String(), l), router.Set(b.String(), a.String(), l))
	})
}

// routeLinks adds or removes the routes between a host and those to which it has a link. It needs the region's lock.
func (r *region) routeLinks(h *Host, add bool) error {
	var errs []error
	for _, other := range h.linked {
		for _, pair := range [][2]*Host{{h, other}, {other, h}} {
			from, to := pair[0], pair[1]
			r.carrier.name(to.IP(), to.String())
			if !from.off {
				errs = append(errs, from.ns.Load().routeVia(to.IP(), r.gateway(), add))
			}
		}
	}
	return errors.Join(errs...)
}

// healLinks makes the links between the region's hosts perfect.
func (r *region) healLinks() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	var errs []error
	for _, h := range r.hosts {
		for _, other := range h.linked {
			errs = append(errs, r.setLink(h, other, wan.Link{}))
		}
	}
	return errors.Join(errs...)
}
