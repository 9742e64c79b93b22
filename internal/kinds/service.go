package kinds

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/hostnames"
)

// Service is the spec of a StaticService: an entry of a services file without its name. Package
// source/file validates it, so that both forms follow the same rules.
type Service struct {
	Headless   bool           `json:"headless,omitempty"`
	Ports      []catalog.Port `json:"ports,omitzero"`
	Identities []string       `json:"identities,omitempty"`
	Check      *check         `json:"check,omitempty"`
	Endpoints  []endpoint     `json:"endpoints,omitempty"`
}

type check struct {
	HTTP               *probe           `json:"http,omitempty"`
	HTTPS              *probe           `json:"https,omitempty"`
	TCP                *probe           `json:"tcp,omitempty"`
	GRPC               *probe           `json:"grpc,omitempty"`
	Interval           catalog.Duration `json:"interval"`
	Timeout            catalog.Duration `json:"timeout"`
	HealthyThreshold   int              `json:"healthyThreshold"`
	UnhealthyThreshold int              `json:"unhealthyThreshold"`
}

type probe struct {
	Port       string            `json:"port,omitempty"`
	Path       string            `json:"path,omitempty"`
	Host       string            `json:"host,omitempty"`
	Status     string            `json:"status,omitempty"`
	Headers    map[string]string `json:"headers,omitempty"`
	Service    string            `json:"service,omitempty"`
	TLS        bool              `json:"tls,omitempty"`
	ServerName string            `json:"serverName,omitempty"`
	SkipVerify bool              `json:"skipVerify,omitempty"`
	// CA holds PEM certificates. A services file refers to them with CAFile instead.
	CA     string `json:"ca,omitempty"`
	CAFile string `json:"caFile,omitempty"`
}

type endpoint struct {
	Address  string            `json:"address"`
	Zone     string            `json:"zone,omitempty"`
	Weight   uint32            `json:"weight,omitempty"`
	Hostname string            `json:"hostname,omitempty"`
	Ports    map[string]uint16 `json:"ports,omitempty"`
	ID       string            `json:"id,omitempty"`
}

func staticService() *Kind {
	return Declare(Declaration[Service]{
		Info: Info{Name: KindStaticService, Plural: "staticservices", Namespaced: true, PerCluster: true, Role: catalog.RoleOperator},
		Read: readService,
		Columns: []Column[Service]{
			{"PORTS", func(s Service) string {
				var ports []string
				for _, p := range s.Ports {
					ports = append(ports, fmt.Sprintf("%d/%s", p.Number, p.Protocol))
				}
				return commas(ports, "")
			}},
			{"ENDPOINTS", func(s Service) string { return strconv.Itoa(len(s.Endpoints)) }},
		},
	})
}

// ServiceOf returns the spec that produces an endpoint set.
func ServiceOf(set *catalog.EndpointSet) Service {
	s := Service{Headless: set.Headless, Identities: set.Identities, Check: checkOf(set.Check)}
	if len(set.Ports) > 0 || !set.Headless {
		s.Ports = append([]catalog.Port{}, set.Ports...)
	}
	names := hostnames.Names(set)
	for _, e := range set.Endpoints {
		if !slices.Contains(names, hostnames.NameOf(&e)) {
			s.Endpoints = append(s.Endpoints, endpointOf(e, e.Address.String(), e.ID))
		}
	}
	for _, host := range set.Hosts {
		name, id := hostnames.Split(host.ID)
		s.Endpoints = append(s.Endpoints, endpointOf(host, name, id))
	}
	return s
}

func endpointOf(e catalog.Endpoint, address, id string) endpoint {
	out := endpoint{Address: address, Zone: e.Zone, Hostname: e.Hostname, Ports: e.Ports}
	if e.Weight != 1 {
		out.Weight = e.Weight
	}
	if id != address {
		out.ID = id
	}
	return out
}

func checkOf(c *catalog.Check) *check {
	if c == nil {
		return nil
	}
	d := c.Detail
	p := &probe{
		Port: c.Port, Path: c.Path, Host: c.Host, Service: c.Service, Status: d.Status, Headers: map[string]string{},
		TLS: d.TLS, ServerName: d.ServerName, SkipVerify: d.SkipVerify, CA: d.CA,
	}
	for line := range strings.Lines(d.Headers) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		p.Headers[name] = value
	}
	out := &check{
		Interval: catalog.Duration(c.Interval), Timeout: catalog.Duration(c.Timeout),
		HealthyThreshold: c.HealthyThreshold, UnhealthyThreshold: c.UnhealthyThreshold,
	}
	switch kind := c.Asks(); {
	case kind == catalog.CheckHTTP && d.TLS:
		out.HTTPS, p.TLS = p, false
	case kind == catalog.CheckHTTP:
		out.HTTP = p
	case kind == catalog.CheckGRPC:
		out.GRPC = p
	default:
		out.TCP = p
	}
	return out
}

// ServicesFile converts StaticService objects to a services file and the CA files that it refers to.
func ServicesFile(objects []Object) (document []byte, files map[string][]byte, err error) {
	type entry struct {
		Name string `json:"name"`
		Service
	}
	entries, files := make([]entry, len(objects)), map[string][]byte{}
	for i, o := range objects {
		entries[i].Name = o.Name
		if err := json.Unmarshal(o.Spec, &entries[i].Service); err != nil {
			return nil, nil, fmt.Errorf("cannot decode %s: %w", o, err)
		}
		c := entries[i].Check
		if c == nil {
			continue
		}
		for _, p := range []*probe{c.HTTP, c.HTTPS, c.TCP, c.GRPC} {
			if p != nil && p.CA != "" {
				p.CAFile = fmt.Sprintf("%x", sha256.Sum256([]byte(p.CA)))
				files[p.CAFile], p.CA = []byte(p.CA), ""
			}
		}
	}
	document, err = json.Marshal(map[string]any{"services": entries})
	return escapeForYAML(document), files, err
}
