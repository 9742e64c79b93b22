package localcatalog

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog"
)

// service is a Service with what is derived from it.
type service struct {
	Service
	// listed has the endpoints that no selector has produced, by address.
	listed map[netip.Addr][]Endpoint
	// plain has the endpoints of the primary family, without routes and policies. It is nil for an import.
	plain *catalog.Service
	// reach describes the endpoints of each port and family.
	reach map[familyPort]reach
	// views has the Service for each namespace with consumer routes, and under "" for all others.
	views   map[string]*catalog.Service
	answers answers
}

// SetService adds or replaces a Service.
func (c *Catalog) SetService(next Service) {
	c.update(func() {
		s := c.services[next.Name]
		switch {
		case s == nil:
			s = &service{}
			c.services[next.Name] = s
		case reflect.DeepEqual(s.Service, next):
			return
		}
		c.replaceService(s, next)
		c.byNamespace.link(next.Name.Namespace, s, true)
	})
}

// DeleteService removes a Service, if it exists.
func (c *Catalog) DeleteService(name catalog.ServiceName) {
	c.update(func() {
		s := c.services[name]
		if s == nil {
			return
		}
		c.replaceService(s, Service{Name: name})
		c.byNamespace.link(name.Namespace, s, false)
		delete(c.services, name)
		if s.views != nil {
			c.changes.services.add(name)
		}
	})
}

// replaceService updates the indexes whose part of the Service has changed.
func (c *Catalog) replaceService(s *service, next Service) {
	samePorts := slices.Equal(s.Ports, next.Ports) && s.Imports == next.Imports
	var links []func(*service, bool)
	if !slices.Equal(s.Addresses, next.Addresses) || !slices.Equal(s.External, next.External) || s.Imports != next.Imports {
		links = append(links, c.linkAddresses)
	}
	if !samePorts || !maps.Equal(s.Selector, next.Selector) {
		links = append(links, c.linkSelector)
	}
	links = append(links, c.linkEndpoints)
	for _, link := range links {
		link(s, false)
	}
	s.Service = next
	for _, link := range links {
		link(s, true)
	}
	if _, has := c.policies.mtls[next.Name]; has && !samePorts {
		c.stale.conditions = true
	}
	c.stale.endpoints.add(next.Name)
}

func (c *Catalog) linkAddresses(s *service, present bool) {
	for i, address := range slices.Concat(s.Addresses, s.External) {
		c.byAddress.link(address, s, present)
		size := serviceCover
		if i >= len(s.Addresses) {
			size = externalCover
		}
		c.ranges.countAddress(coveredAddress{address, size}, present)
		c.changes.addresses.add(address)
	}
	if s.Imports != "" {
		c.byImport.link(s.imported(), s, present)
	}
}

func (s *service) imported() catalog.ServiceName {
	return catalog.ServiceName{Namespace: s.Name.Namespace, Name: s.Imports}
}

// linkSelector indexes a Service by one label of its selector, which every selected pod has.
func (c *Catalog) linkSelector(s *service, present bool) {
	if len(s.Selector) == 0 {
		return
	}
	key := slices.Min(slices.Collect(maps.Keys(s.Selector)))
	c.bySelector.link(label{s.Name.Namespace, key, s.Selector[key]}, s, present)
	c.markSelectedPods(s)
}

func (c *Catalog) linkEndpoints(s *service, present bool) {
	s.listed = map[netip.Addr][]Endpoint{}
	if s.Imports != "" {
		return
	}
	for _, e := range s.Endpoints {
		c.byEndpoint.link(e.Address, s, present)
		if e.Pod == "" {
			s.listed[e.Address] = append(s.listed[e.Address], e)
		}
	}
	c.markListedPods(s)
}

// Service implements [sidecar.Directory]. The result has only the endpoints that get new connections. It has
// several backends if they differ between its ports, so one address may have a sidecar in one backend and none in another.
func (c *Catalog) Service(name catalog.ServiceName, consumer string) *catalog.Service {
	c.mu.RLock()
	defer c.mu.RUnlock()
	s := c.services[name]
	if s == nil {
		return nil
	}
	if view := s.views[consumer]; view != nil {
		return view
	}
	return s.views[""]
}
