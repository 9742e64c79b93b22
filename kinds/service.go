package kinds

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/hostnames"
)

// Service is the spec of a StaticService: an entry of a services file without its name. Package
// source/file validates it, so that both forms follow the same rules.
type Service struct {
	// Headless gives each endpoint its own DNS name.
	Headless bool `json:"headless,omitempty"`
	// Ports are required unless the service is headless. There can be 64, and with several each needs a name.
	Ports []catalog.Port `json:"ports,omitzero"`
	// Identities are up to 16 identities that the servers run as, each NAMESPACE/ACCOUNT or a SPIFFE ID. mTLS needs them.
	Identities []string `json:"identities,omitempty"`
	// Check is the health check, with exactly one of http, https, tcp and grpc.
	Check *check `json:"check,omitempty"`
	// Endpoints are up to 10,000 servers.
	Endpoints []endpoint `json:"endpoints,omitempty"`
}

type check struct {
	// HTTP expects a status for a GET.
	HTTP *probe `json:"http,omitempty"`
	// HTTPS does the same over TLS.
	HTTPS *probe `json:"https,omitempty"`
	// TCP expects a connection.
	TCP *probe `json:"tcp,omitempty"`
	// GRPC asks the health service.
	GRPC *probe `json:"grpc,omitempty"`
	// Interval is from 100ms to 5m. The default is 2s.
	Interval catalog.Duration `json:"interval"`
	// Timeout is from 10ms to 1m, and at most ten intervals. The default is 1s.
	Timeout catalog.Duration `json:"timeout"`
	// HealthyThreshold is the number of successes in a row, from 1 to 10. The default is 2.
	HealthyThreshold int `json:"healthyThreshold"`
	// UnhealthyThreshold is the number of failures in a row, from 1 to 10. The default is 2.
	UnhealthyThreshold int `json:"unhealthyThreshold"`
}

type probe struct {
	// Port is the name of a TCP port of the service. The default is the first port.
	Port string `json:"port,omitempty"`
	// Path is for http and https. The default is /.
	Path string `json:"path,omitempty"`
	// Host is for http and https. The default is the address or the host name of the endpoint.
	Host string `json:"host,omitempty"`
	// Status lists the healthy statuses of http and https, such as 200-299,401. The default is 200-399.
	Status string `json:"status,omitempty"`
	// Headers are for http and https, and can have 4 KiB. All regions can read them, so do not include secrets.
	Headers map[string]string `json:"headers,omitempty"`
	// Service is the service that grpc asks about.
	Service string `json:"service,omitempty"`
	// TLS makes tcp and grpc connect with TLS.
	TLS bool `json:"tls,omitempty"`
	// ServerName is the name that the certificate must have. The default is the host.
	ServerName string `json:"serverName,omitempty"`
	// SkipVerify accepts any certificate.
	SkipVerify bool `json:"skipVerify,omitempty"`
	// CA holds up to 16 KiB of trusted CAs in PEM. The default is those of the system.
	CA string `json:"ca,omitempty"`
	// CAFile names a file with those CAs, relative to the file of the service. It is read where that file is.
	CAFile string `json:"caFile,omitempty"`
}

type endpoint struct {
	// Address is a unicast IP address, or a host name.
	Address string `json:"address"`
	// Zone is a DNS label.
	Zone string `json:"zone,omitempty"`
	// Weight is the share within the locality, from 1 to 65535. The default is 1.
	Weight uint32 `json:"weight,omitempty"`
	// Hostname is a DNS label that names an endpoint of a headless service.
	Hostname string `json:"hostname,omitempty"`
	// Ports has port numbers by port name, if they differ on this endpoint.
	Ports map[string]uint16 `json:"ports,omitempty"`
	// ID is unique in the service, and has up to 253 printable characters without spaces. The default is the address.
	ID string `json:"id,omitempty"`
}

// StaticServiceKind declares the kind StaticService.
func StaticServiceKind() *Kind {
	return Declare(Declaration[Service]{
		Info: Info{Name: KindStaticService, Plural: "staticservices", Namespaced: true, PerCluster: true, Role: catalog.RoleOperator},
		Read: readService,
		Columns: []Column[Service]{
			{"PORTS", func(s Service) string {
				var ports []string
				for _, p := range s.Ports {
					ports = append(ports, fmt.Sprintf("%d/%s", p.Number, p.Protocol))
				}
				return Commas(ports, "")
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
	if err == nil {
		document, err = JSONAsCompactYAML(document)
	}
	return document, files, err
}
