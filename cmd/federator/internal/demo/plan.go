package demo

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

const (
	TrustDomain = "dev.example"
	Zone        = "clusterset.local"

	replicasPerRegion = 3
	dnsBase           = 8600 // replica r of region k serves DNS on port dnsBase+10k+r
	xdsBase           = 8700 // likewise for xDS
)

// site is one region of the demo. Its number counts from 1, and its endpoints have the addresses 127.10.NUMBER.x.
type site struct {
	number  int
	region  string
	cluster string
	catalog bool // the region also runs shop/catalog
}

func sites() []site {
	return []site{
		{number: 1, region: "us-west", cluster: "west-1", catalog: true},
		{number: 2, region: "eu-central", cluster: "central-1", catalog: true},
		{number: 3, region: "asia-east", cluster: "east-1", catalog: false},
	}
}

// zoneOf alternates between the zones a and b.
func zoneOf(n int) string { return string(rune('a' + n%2)) }

// Replica is one agent, as dev.json describes it. Addresses are host:port.
type Replica struct {
	Region string `json:"region"`
	Name   string `json:"name"`
	PID    int    `json:"pid"`
	DNS    string `json:"dns"`
	XDS    string `json:"xds"`
	RPC    string `json:"rpc"`
	Gossip string `json:"gossip"`
	HTTP   string `json:"http"`
	Socket string `json:"socket"`

	site site
	zone string
	dir  string
}

// Endpoint is one demo endpoint, as dev.json describes it. One process, PID, serves all endpoints of a region.
type Endpoint struct {
	Service    string `json:"service"`
	Region     string `json:"region"`
	Zone       string `json:"zone"`
	Cluster    string `json:"cluster"`
	Address    string `json:"address"`
	PID        int    `json:"pid"`
	HealthURL  string `json:"healthURL"`
	FailURL    string `json:"failURL"`
	RecoverURL string `json:"recoverURL"`

	hostname string
}

func (e *Endpoint) ip() string {
	host, _, _ := strings.Cut(e.Address, ":")
	return host
}

// Plan is the demo federation, and the content of dev.json.
type Plan struct {
	TrustDomain string      `json:"trustDomain"`
	Zone        string      `json:"zone"`
	Replicas    []*Replica  `json:"replicas"`
	Endpoints   []*Endpoint `json:"endpoints"`
}

// NewPlan assigns every name and address of a federation in dir. ports are free ports: three for each replica, followed by one
// that all demo endpoints share.
func NewPlan(dir string, ports []int) *Plan {
	p := &Plan{TrustDomain: TrustDomain, Zone: Zone}
	local := func(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
	for _, s := range sites() {
		for r := range replicasPerRegion {
			name := fmt.Sprintf("%s-%d", s.region, r)
			data := filepath.Join(dir, s.region, name)
			p.Replicas = append(p.Replicas, &Replica{
				Region: s.region, Name: name, DNS: local(dnsBase + 10*s.number + r), XDS: local(xdsBase + 10*s.number + r),
				RPC: local(ports[0]), Gossip: local(ports[1]), HTTP: local(ports[2]),
				Socket: filepath.Join(data, "federator.sock"), site: s, zone: zoneOf(r), dir: data,
			})
			ports = ports[3:]
		}
		p.addEndpoints(s, ports[len(ports)-1])
	}
	return p
}

func portsNeeded() int { return 3*replicasPerRegion*len(sites()) + 1 }

func (p *Plan) addEndpoints(s site, port int) {
	add := func(service string, lastOctet int, hostname string) {
		address := fmt.Sprintf("127.10.%d.%d:%d", s.number, lastOctet, port)
		p.Endpoints = append(p.Endpoints, &Endpoint{
			Service: service, Region: s.region, Zone: zoneOf(lastOctet + 1), Cluster: s.cluster, Address: address, hostname: hostname,
			HealthURL: "http://" + address + "/healthz", FailURL: "http://" + address + "/fail", RecoverURL: "http://" + address + "/recover",
		})
	}
	for lastOctet := 1; lastOctet <= 3; lastOctet++ {
		add("shop/checkout", lastOctet, "")
	}
	for _, v := range checkoutVersions() {
		add(v.service, v.firstOctet, "")
		add(v.service, v.firstOctet+1, "")
	}
	if s.catalog {
		add("shop/catalog", 11, "")
		add("shop/catalog", 12, "")
	}
	if s.region != "eu-central" { // so that some calls cross regions
		add(paymentsService, 51, "")
		add(paymentsService, 52, "")
	}
	add(inventoryService, 61, "")
	add(inventoryService, 62, "")
	if s.region == largestRegion {
		add(inventoryService, 63, "")
	}
	add("shop/ledger", 21, "ledger-0")
	add("shop/ledger", 22, "ledger-1")
}

func (p *Plan) replicasIn(region string) []*Replica {
	return lists.Filter(p.Replicas, func(r *Replica) bool { return r.Region == region })
}

// endpointsIn returns the endpoints of a region, of one service unless service is "".
func (p *Plan) endpointsIn(region, service string) []*Endpoint {
	var found []*Endpoint
	for _, e := range p.Endpoints {
		if e.Region == region && (service == "" || e.Service == service) {
			found = append(found, e)
		}
	}
	return found
}

// services renders the services file of a region's cluster.
func (p *Plan) services(s site) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Services of cluster %s. Edit this file: the agents watch it.\n", s.cluster)
	fmt.Fprintf(&b, "clients:\n  - {prefix: 127.10.%d.0/25, zone: a}\n  - {prefix: 127.10.%d.128/25, zone: b}\nservices:\n", s.number, s.number)
	services := lists.Map(p.endpointsIn(s.region, ""), func(e *Endpoint) string { return e.Service })
	for _, service := range slices.Compact(services) {
		endpoints := p.endpointsIn(s.region, service)
		_, port, _ := strings.Cut(endpoints[0].Address, ":")
		fmt.Fprintf(&b, "  - name: %s\n    headless: %v\n", service, service == "shop/ledger")
		fmt.Fprintf(&b, "    ports: [{name: http, port: %s, appProtocol: http}]\n", port)
		b.WriteString("    check: {http: {path: /healthz}, interval: 500ms, timeout: 500ms, healthyThreshold: 1, unhealthyThreshold: 2}\n    endpoints:\n")
		for _, e := range endpoints {
			fmt.Fprintf(&b, "      - {address: %s, zone: %s%s}\n", e.ip(), e.Zone, hostnameField(e))
		}
	}
	return b.String()
}

func hostnameField(e *Endpoint) string {
	if e.hostname == "" {
		return ""
	}
	return ", hostname: " + e.hostname
}
