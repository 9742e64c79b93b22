//go:build e2e

package consul_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// consulVariable names the environment variable with the path of Consul.
const consulVariable = "FEDERATOR_CONSUL"

type object = map[string]any

// tunedConfig and tunedKernel make Consul fail over sooner. README.md has the reason for each setting.
var tunedConfig = object{
	"performance": object{"raft_multiplier": 1, "rpc_hold_timeout": "1s"},
	"gossip_lan":  object{"probe_interval": "500ms", "probe_timeout": "250ms", "suspicion_mult": 3},
	"gossip_wan":  object{"probe_interval": "1s", "probe_timeout": "500ms", "suspicion_mult": 3, "gossip_interval": "200ms"},
}

const tunedKernel = `cd /proc/sys/net/ipv4
echo 2 > tcp_retries2
echo 1 > tcp_syn_retries
[ ! -e tcp_syn_linear_timeouts ] || echo 0 > tcp_syn_linear_timeouts`

// datacenters is Consul with WAN federation. A client agent on the machine "web" runs the health checks of its region.
type datacenters struct {
	w         *world.World
	tuned     bool
	gossipKey []byte
	servers   map[string][]*world.Process
	agents    map[string]*world.Process
}

func newDatacenters(tuned bool) func(*world.World) system {
	return func(w *world.World) system {
		d := &datacenters{
			w:         w,
			tuned:     tuned,
			gossipKey: make([]byte, 32),
			servers:   map[string][]*world.Process{},
			agents:    map[string]*world.Process{},
		}
		rand.Read(d.gossipKey)
		return d
	}
}

func (d *datacenters) start(endpoints map[string][]endpoint) {
	program := os.Getenv(consulVariable)
	if program == "" {
		d.w.Fatalf("%s is not set; run make bench-consul, which installs Consul", consulVariable)
	}
	m := serverMachines(d.w, west)[0]
	m.Exec(program, "tls", "ca", "create").OK(d.w)
	services := map[string]bool{}
	for _, region := range regions {
		m.Exec(program, "tls", "cert", "create", "-server", "-dc", region).OK(d.w)
		m.Exec(program, "tls", "cert", "create", "-client", "-dc", region).OK(d.w)
		for _, server := range serverMachines(d.w, region) {
			d.servers[region] = append(d.servers[region], d.launch(program, server, "server", object{
				"server":           true,
				"bootstrap_expect": serversPerRegion,
			}))
		}
		var definitions []object
		for _, e := range endpoints[region] {
			definitions = append(definitions, definition(region, e))
			services[e.service] = true
		}
		d.agents[region] = d.launch(program, d.w.Machine(region, "web"), "client", object{"services": definitions})
	}
	d.restore()
	for service := range services {
		d.must(m, http.MethodPost, "query", object{
			"Name":    service,
			"Service": object{"Service": service, "Failover": object{"Datacenters": []string{east, south}}},
			"DNS":     object{"TTL": ttl.String()},
		})
	}
}

// launch starts a "server" or a "client". It has no recursor, no telemetry sink and no cloud auto-join, and its network has no way out.
func (d *datacenters) launch(program string, m *world.Machine, role string, settings object) *world.Process {
	certificate := fmt.Sprintf("%s-%s-consul-0", m.Region(), role)
	config := object{
		"datacenter":                  m.Region(),
		"node_name":                   m.Host().Name(),
		"data_dir":                    d.w.Path("data"),
		"bind_addr":                   m.Address(),
		"addresses":                   object{"dns": m.Address()},
		"retry_join":                  d.serverAddresses(m.Region()),
		"retry_interval":              "1s",
		"disable_update_check":        true,
		"disable_anonymous_signature": true,
		"encrypt":                     d.gossipKey,
		"ca_file":                     "consul-agent-ca.pem",
		"cert_file":                   certificate + ".pem",
		"key_file":                    certificate + "-key.pem",
		"verify_incoming":             true,
		"verify_outgoing":             true,
		"verify_server_hostname":      true,
	}
	maps.Copy(config, settings)
	if d.tuned {
		maps.Copy(config, tunedConfig)
		m.Exec("sh", "-ec", tunedKernel).OK(d.w) // these settings belong to the machine's network namespace
	}
	text, err := json.Marshal(config)
	d.w.Must(err)
	cmd := m.Command(program, "agent", "-config-file", d.w.File("consul.json", string(text)))
	cmd.Env = append(cmd.Env, "GODEBUG=madvdontneed=1") // otherwise Go 1.13 leaves freed memory resident
	return m.Launch("consul", cmd)
}

func (d *datacenters) serverAddresses(region string) (addresses []string) {
	for _, m := range serverMachines(d.w, region) {
		addresses = append(addresses, m.Address())
	}
	return addresses
}

func (d *datacenters) allServers() []*world.Process {
	return slices.Concat(d.servers[west], d.servers[east], d.servers[south])
}

func (d *datacenters) dnsName(service string) string { return service + ".query.consul." }

func (d *datacenters) pids() (servers, agents []int) {
	for _, p := range d.allServers() {
		servers = append(servers, p.PID())
	}
	for _, p := range d.agents {
		agents = append(agents, p.PID())
	}
	return servers, agents
}

// definition returns a service with its check, as an agent's configuration and its API accept it.
func definition(region string, e endpoint) object {
	address := fmt.Sprint(e.address, ":", e.port)
	check := object{"tcp": address, "interval": tcpCheckInterval(region).String(), "timeout": "1s"}
	if e.hasHTTPCheck {
		check = object{"http": "http://" + address + "/", "interval": checkInterval.String(), "timeout": checkInterval.String()}
	}
	return object{"id": e.service + "-" + e.address, "name": e.service, "address": e.address, "port": e.port, "check": check}
}

func (d *datacenters) add(region string, e endpoint) {
	d.must(d.agents[region].Machine, http.MethodPut, "agent/service/register", definition(region, e))
}

func (d *datacenters) remove(region string, e endpoint) {
	d.must(d.agents[region].Machine, http.MethodPut, "agent/service/deregister/"+e.service+"-"+e.address, nil)
}

func (d *datacenters) kill(region string, agents bool) {
	var killing sync.WaitGroup
	defer killing.Wait()
	for _, p := range d.servers[region] {
		killing.Go(p.Kill)
	}
	if agents {
		killing.Go(d.agents[region].Kill)
	}
}

// restore joins the WAN by hand, because Consul tries to reach a failed server only every 30 s. No result includes that time.
func (d *datacenters) restore() {
	all := slices.AppendSeq(d.allServers(), maps.Values(d.agents))
	for _, p := range all {
		if !p.Running() {
			p.Restart()
		}
	}
	for _, p := range all {
		p.Await("a leader", func() error { return request(p.Machine, http.MethodGet, "catalog/nodes", nil, nil) })
	}
	for _, p := range d.allServers() {
		p.Await("all servers to be alive", func() error {
			err := d.seesAllServers(p.Machine)
			if err == nil {
				return nil
			}
			for _, region := range regions {
				err = errors.Join(err, request(p.Machine, http.MethodPut, "agent/join/"+d.serverAddresses(region)[0]+"?wan=1", nil, nil))
			}
			return err
		})
	}
}

func (d *datacenters) seesAllServers(m *world.Machine) error {
	type member struct {
		Name   string
		Status int
	}
	const alive = 1
	var members []member
	if err := request(m, http.MethodGet, "agent/members?wan=1", nil, &members); err != nil {
		return err
	}
	if len(members) != len(d.allServers()) || slices.ContainsFunc(members, func(m member) bool { return m.Status != alive }) {
		return fmt.Errorf("%v has the members %v", m, members)
	}
	return nil
}

func (d *datacenters) must(m *world.Machine, method, path string, body object) {
	d.w.Helper()
	d.w.Must(request(m, method, path, body, nil))
}

// request calls the HTTP API at the loopback address of a machine, and decodes the response into answer unless that is nil.
func request(m *world.Machine, method, path string, body object, answer any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequest(method, "http://127.0.0.1:8500/v1/"+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{DialContext: m.DialContext, DisableKeepAlives: true}}
	response, err := client.Do(req)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err = io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s at %v: %s: %s", path, m, response.Status, text)
	case answer != nil:
		return json.Unmarshal(text, answer)
	}
	return nil
}
