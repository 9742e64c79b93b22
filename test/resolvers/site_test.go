//go:build e2e && linux

package resolvers

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/must"
)

const (
	checkout = "checkout.shop.svc.clusterset.local"
	// outsideAddress is that of all names outside the federation.
	outsideAddress = "192.0.2.9"
)

// site is a federation whose clients are in west. Its servers answer with their region and their number.
type site struct {
	*world.World
	west    []*fleet.Replica
	east    *fleet.Replica
	outside *world.Outside
	servers map[string][]server
	// addresses replaces those of the manual.
	addresses *strings.Replacer
}

type server struct {
	*world.Machine
	http *http.Server
}

func newSite(t *testing.T) *site {
	s := &site{World: world.New(t, "west", "east"), servers: map[string][]server{}}
	s.Must(s.Net.Base(wan.RTT(40 * time.Millisecond)))
	// The machines get consecutive addresses. So each client has another prefix in common with each server, and glibc sorts them.
	for i := range 3 {
		for _, region := range []string{"west", "east"} {
			m := s.NewMachine(region)
			s.servers[region] = append(s.servers[region], server{m, m.ServeText(8080, fmt.Sprint(region, "-", i))})
			s.Serve(region, s.clients(region))
		}
		s.west = append(s.west, s.place("west", i))
	}
	s.east = s.place("east", 0)
	s.west[0].Init()
	for _, r := range []*fleet.Replica{s.west[1], s.west[2], s.east} {
		s.Must(r.Enter(s.west[0]))
	}
	s.Voters("west")
	s.outside = s.Outside("west")
	s.outside.Names.Set("db.corp.example. 1 A "+outsideAddress, "api.pay.example. 1 A "+outsideAddress)
	host := func(r *fleet.Replica) string { return strings.TrimSuffix(r.DNS, ":53") }
	s.addresses = strings.NewReplacer(
		"10.1.0.5", host(s.west[0]), "10.1.0.6", host(s.west[1]), "10.1.0.7", host(s.west[2]), "10.2.0.5", host(s.east),
		"10.96.0.23", host(s.west[0])+" "+host(s.west[1])+" "+host(s.west[2]), // in the place of kube-proxy
	)
	return s
}

func (s *site) place(region string, number int) *fleet.Replica {
	r := s.Place(region, fmt.Sprint(region, "-", number))
	r.DNS = strings.Replace(r.DNS, ":8600", ":53", 1)
	return r
}

func (s *site) machineOf(r *fleet.Replica) *world.Machine { return s.Machine(r.Region, r.Name) }

func (s *site) clients(region string) string {
	return fmt.Sprintf("clients: [{prefix: %s, zone: a}]\n", must.Get(s.servers[region][0].IP().Prefix(16)))
}

// export publishes shop/checkout in both regions.
func (s *site) export() {
	for region, servers := range s.servers {
		text := s.clients(region) + "services:\n- name: shop/checkout\n  ports: [{name: http, port: 8080}]\n" +
			"  check: {http: {path: /}}\n  endpoints:\n"
		for _, server := range servers {
			text += "  - {address: " + server.Address() + ", zone: a}\n"
		}
		s.Serve(region, text)
	}
}

// sample returns the first code block under a heading of a page in docs/clients, with the addresses of this site.
func (s *site) sample(page, heading string) string {
	parts := strings.Split(manual.Section(s, "../../docs/clients/"+page, heading), "```")
	if len(parts) < 3 {
		s.Fatalf("docs/clients/%s has no sample under %q", page, heading)
	}
	_, text, _ := strings.Cut(parts[1], "\n")
	return s.addresses.Replace(text)
}

// printed returns a sample, which must be what "dns config" prints.
func (s *site) printed(page, heading, program string) string {
	text := s.sample(page, heading)
	if result := s.west[0].CLI("dns", "config", program); result.Out != text {
		s.Errorf("dns config %s prints\n%s%s\nbut the manual has\n%s", program, result.Out, result.Err, text)
	}
	return text
}

func (s *site) readableFile(name, text string) string {
	path := s.File(name, text)
	s.Must(os.Chmod(path, 0o644))
	return path
}

// useResolver sets the name server of the programs that a machine starts from now on.
func (s *site) useResolver(m *world.Machine, address string) {
	resolvConf := s.readableFile("resolv.conf", "nameserver "+address+"\nsearch svc.clusterset.local corp.example\n")
	m.Setup = fmt.Sprintf("mount --bind %s /etc/resolv.conf\nmount --bind %s /etc/nsswitch.conf", resolvConf,
		s.readableFile("nsswitch.conf", "hosts: dns\n"))
}

// Each of the following functions adds to a sample only what a machine has anyway, such as the way to other names.

func (s *site) startUnbound(m *world.Machine) {
	base := "server:\n username: \"\"\n chroot: \"\"\n pidfile: \"\"\n use-syslog: no\n do-ip6: no\n private-address: 10.0.0.0/8\n" +
		"forward-zone:\n name: .\n forward-addr: " + s.outside.Address() + "\n"
	m.Launch("unbound", m.Command("unbound", "-d", "-c", s.File("unbound.conf", base+s.printed("dns.md", "## Unbound", "unbound"))))
	s.useResolver(m, "127.0.0.1")
}

func (s *site) startDnsmasq(m *world.Machine) {
	s.startDnsmasqWith(m, s.printed("dns.md", "## dnsmasq", "dnsmasq"))
}

func (s *site) startDnsmasqWith(m *world.Machine, config string) {
	m.Launch("dnsmasq", m.Command("dnsmasq", "--no-daemon", "--no-hosts", "--stop-dns-rebind", "--rebind-domain-ok=/example/",
		"--conf-file="+s.File("dnsmasq.conf", config)))
	s.useResolver(m, "127.0.0.1")
}

func (s *site) startCoreDNS(m *world.Machine) {
	s.startCoreDNSWith(m, s.printed("dns.md", "## CoreDNS on a machine", "coredns"))
}

func (s *site) startClusterDNS(m *world.Machine) {
	s.startCoreDNSWith(m, s.sample("cluster-dns.md", "## CoreDNS"))
}

func (s *site) startCoreDNSWith(m *world.Machine, block string) {
	program := must.Get(controlplane.BuildCoreDNS(s.Context(), s.Output()))
	m.Launch("coredns", m.Command(program, "-conf", s.File("Corefile", ".:53 {\n forward . /etc/resolv.conf\n}\n"+block)))
	s.useResolver(m, "127.0.0.1")
}

// startResolved unpacks Debian's package instead of installing it, which would replace the /etc/resolv.conf of this machine.
func (s *site) startResolved(m *world.Machine) {
	dir := s.Path("resolved")
	s.Must(os.Mkdir(dir, 0o755))
	unpack := exec.Command("sh", "-ec", "apt-get download systemd-resolved; dpkg -x *.deb .")
	unpack.Dir = dir
	if out, err := unpack.CombinedOutput(); err != nil {
		s.Fatalf("cannot get systemd-resolved: %v\n%s", err, out)
	}
	s.startUnbound(m)
	users := s.readableFile("passwd", "root:x:0:0::/:/bin/sh\nsystemd-resolve:x:990:990::/:/bin/false\n")
	m.Setup = fmt.Sprintf("mount --bind %s /etc/passwd\nmount -t tmpfs none /run\ninstall -D %s /run/systemd/resolved.conf.d/federator.conf",
		users, s.File("resolved.conf", s.printed("dns.md", "## systemd-resolved", "systemd-resolved")))
	m.Launch("resolved", m.Command("env", "SYSTEMD_LOG_TARGET=console", dir+"/lib/systemd/systemd-resolved"))
	s.useResolver(m, "127.0.0.53")
}

func (s *site) startNginx(m *world.Machine) {
	config := "daemon off; master_process off; pid " + s.Path("nginx.pid") + "; error_log stderr; events {}\nhttp { access_log off;\n"
	m.Launch("nginx", m.Command("nginx", "-e", "stderr", "-c", s.File("nginx.conf", config+s.printed("runtimes.md", "### nginx", "nginx")+"}")))
}

func (s *site) startHAProxy(m *world.Machine) {
	m.Launch("haproxy", m.Command("haproxy", "-db", "-f", s.File("haproxy.cfg", "global\n maxconn 500\n"+s.printed("runtimes.md", "### HAProxy", "haproxy"))))
}
