package convert

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/file"
	"github.com/federator/federator/source/hostnames"
)

// These are the parts of a services file that a conversion writes.
type (
	service struct {
		Name      string      `yaml:"name"`
		Headless  bool        `yaml:"headless,omitempty"`
		Ports     []port      `yaml:"ports,omitempty"`
		Check     *check      `yaml:"check,omitempty"`
		Endpoints []*endpoint `yaml:"endpoints"`

		byAddress map[string][]*endpoint
	}
	port struct {
		Name        string `yaml:"name,omitempty"`
		Number      uint16 `yaml:"port"`
		Protocol    string `yaml:"protocol,omitempty"`
		AppProtocol string `yaml:"appProtocol,omitempty"`

		source *value
	}
	endpoint struct {
		Address  string            `yaml:"address"`
		Zone     string            `yaml:"zone,omitempty"`
		Weight   int               `yaml:"weight,omitempty"`
		Hostname string            `yaml:"hostname,omitempty"`
		Ports    map[string]uint16 `yaml:"ports,omitempty,flow"`
		ID       string            `yaml:"id,omitempty"`

		source  *value
		numbers map[string]uint16 // all its ports, by name
	}
)

// asLabel replaces the characters that other tools allow in names and DNS labels do not.
func asLabel(s string) string {
	return strings.Trim(strings.Map(func(r rune) rune {
		if r == '_' || r == '.' || r == ' ' {
			return '-'
		}
		return r
	}, strings.ToLower(s)), "-")
}

// serviceName returns NAMESPACE/NAME for the service that an object describes.
func (c *conversion) serviceName(o *value, namespace, name string) (string, error) {
	namespace = cmp.Or(namespace, c.Namespace)
	given, full := namespace+"/"+name, asLabel(namespace)+"/"+asLabel(name)
	if _, err := catalog.ParseServiceName(full); err != nil {
		return "", errorAt(o, "service %q: %v", name, err)
	}
	if other := c.given[full]; other != "" && !strings.EqualFold(other, given) {
		return "", errorAt(o, "the services %q and %q would both be called %s: rename one of them", other, given, full)
	}
	c.given[full], o.subject = given, "service "+full
	if given != full {
		c.remark(o, "it was renamed from %q, because names are DNS labels", given)
	}
	return full, nil
}

// label takes a zone or a hostname, which must be a DNS label.
func (c *conversion) label(v *value) string {
	given := v.take()
	label := asLabel(given)
	switch {
	case given != "" && catalog.ValidateLabel("", label) != nil:
		c.report(v, "%q is left out because it is not a DNS label", given)
		return ""
	case label != given:
		c.report(v, "%q was changed to the DNS label %q", given, label)
	}
	return label
}

// portName takes the name of a port, which has at most 15 characters in a services file.
func (c *conversion) portName(v *value) string {
	given := v.take()
	name := asLabel(given)
	name = strings.TrimRight(name[:min(len(name), 15)], "-")
	if name != given {
		c.report(v, "the port %q was renamed to %q, because port names are DNS labels of at most 15 characters", given, name)
	}
	return name
}

// portNumber takes the number of a port; 0 if there is none.
func portNumber(v *value) (uint16, error) {
	text := v.take()
	n, err := strconv.ParseFloat(cmp.Or(text, "0"), 64) // some programs write JSON numbers as 80.0
	if err != nil || !(n >= 0 && n <= 65535) || n != float64(uint16(n)) {
		return 0, errorAt(v, "expected a port from 1 to 65535, found %q", text)
	}
	return uint16(n), nil
}

// parseAddress parses the address of an endpoint that a value describes.
func parseAddress(v *value, text string) (string, error) {
	if ip, err := netip.ParseAddr(text); err == nil {
		return ip.Unmap().String(), nil
	}
	name, err := hostnames.Parse(text)
	if err != nil {
		return "", errorAt(v, "expected an IP address or a host name, found %q", text)
	}
	return name, nil
}

// add adds an endpoint to a service. The first endpoint that has a port decides its number
// and protocol in the service.
func (c *conversion) add(name string, ports []port, e *endpoint) {
	s := c.services[name]
	if s == nil {
		s = &service{Name: name, byAddress: map[string][]*endpoint{}}
		c.services[name] = s
	}
	e.numbers = map[string]uint16{}
	for _, p := range ports {
		if _, repeated := e.numbers[p.Name]; repeated {
			c.report(p.source, "the port %q is given twice, and the first is used", p.Name)
			continue
		}
		e.numbers[p.Name] = p.Number
		c.addPort(s, p)
	}
	for _, known := range s.byAddress[e.Address] {
		if !conflict(known.numbers, e.numbers) {
			maps.Copy(known.numbers, e.numbers)
			c.report(e.source, "an endpoint is listed more than once: its ports were merged, and the rest of its first entry is used")
			return
		}
	}
	if others := s.byAddress[e.Address]; len(others) > 0 { // several instances on one machine
		e.ID = fmt.Sprintf("%s:%d", e.Address, ports[0].Number)
		if slices.ContainsFunc(others, func(other *endpoint) bool { return other.ID == e.ID }) {
			e.ID += fmt.Sprintf("-%d", len(others))
		}
	}
	s.Endpoints, s.byAddress[e.Address] = append(s.Endpoints, e), append(s.byAddress[e.Address], e)
}

// conflict reports whether two endpoints have different numbers for one port.
func conflict(a, b map[string]uint16) bool {
	for name, number := range a {
		if other, ok := b[name]; ok && other != number {
			return true
		}
	}
	return false
}

func (c *conversion) addPort(s *service, p port) {
	i := slices.IndexFunc(s.Ports, func(known port) bool { return known.Name == p.Name })
	switch {
	case i < 0 && len(s.Ports) > file.MaxPorts: // render refuses the service
	case i < 0:
		s.Ports = append(s.Ports, p)
	case s.Ports[i].Protocol != p.Protocol || s.Ports[i].AppProtocol != p.AppProtocol:
		c.report(p.source, "endpoints disagree about the protocol of the port %q, and the first is used", p.Name)
	}
}

// finishPorts writes the numbers in which endpoints differ from their service.
func (c *conversion) finishPorts(s *service) {
	s.Headless = s.Headless || len(s.Ports) == 0
	for _, e := range s.Endpoints {
		e.Ports = map[string]uint16{}
		for _, p := range s.Ports {
			switch number, ok := e.numbers[p.Name]; {
			case !ok:
				c.remark(e.source, "some endpoints do not have the port %d, but a services file offers every port at every endpoint: move them to a service of their own", p.Number)
			case number != p.Number && p.Name == "":
				c.remark(e.source, "the endpoint %s listens on port %d instead of %d: give the port a name, and set the endpoint's own number", e.Address, number, p.Number)
			case number != p.Number:
				e.Ports[p.Name] = number
			}
		}
	}
}

// render writes the services file, and parses it to be sure that it is valid.
func (c *conversion) render() ([]byte, error) {
	var all struct {
		Services []*service `yaml:"services"`
	}
	for _, name := range slices.Sorted(maps.Keys(c.services)) {
		s := c.services[name]
		if len(s.Ports) > file.MaxPorts {
			return nil, fmt.Errorf("the input cannot be converted: service %s has more than %d ports", name, file.MaxPorts)
		}
		c.finishPorts(s)
		all.Services = append(all.Services, s)
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := errors.Join(encoder.Encode(all), encoder.Close()); err != nil {
		return nil, err
	}
	if _, err := file.Parse(out.Bytes(), "c"); err != nil {
		return nil, fmt.Errorf("the input cannot be converted, because the resulting services file would be invalid: %w", err)
	}
	return out.Bytes(), nil
}
