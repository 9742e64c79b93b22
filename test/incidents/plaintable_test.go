//go:build e2e

package incidents

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/nameserver"
)

// misnamed returns the build of a row whose client gets another name. NAME stands for that of the row.
func misnamed(host string) func(*plainFixture) fault {
	return func(s *plainFixture) fault {
		s.declare(s.answering())
		return s.reconfigures(&s.host, strings.ReplaceAll(host, "NAME", s.name))
	}
}

// dnsBlocked returns the build of a row in which a firewall drops the DNS queries to some replicas of west.
func dnsBlocked(protocols string, replicas ...int) func(*plainFixture) fault {
	return func(s *plainFixture) fault {
		s.declare(s.answering())
		_, dnsPort, _ := net.SplitHostPort(s.resolver)
		var machines []*world.Machine
		for _, i := range replicas {
			machines = append(machines, s.Machine("west", s.Replicas("west")[i].Name))
		}
		return func() func() {
			var repairs []func()
			for protocol := range strings.FieldsSeq(protocols) {
				repairs = append(repairs, s.firewall("INPUT ! -i lo -p "+protocol+" --dport "+dnsPort+" -j DROP", machines...)())
			}
			return func() {
				for _, repair := range repairs {
					repair()
				}
			}
		}
	}
}

// behindFirewall returns the build of a row in which one of some servers does not let its clients in.
func behindFirewall(servers int, verdict string) func(*plainFixture) fault {
	return func(s *plainFixture) fault {
		var last *world.Machine
		for range servers {
			last = s.registered(s.machine()).Machine
		}
		return s.firewall(fmt.Sprintf("INPUT ! -i lo -p tcp --dport %d -j %s", port, verdict), last)
	}
}

// refusedMachine returns the fault of a new machine that is refused. The repair gives it the token of a new group.
func (s *plainFixture) refusedMachine(before func(), wl *world.Workload) fault {
	return func() func() {
		before()
		s.serveAs(wl).AwaitExit("exit status 1")
		return func() {
			s.serveAs(&world.Workload{Machine: wl.Machine, Token: s.group("9").Token, State: s.Path("state")}).AwaitRegistration(s.service)
		}
	}
}

// The rows follow a client from its resolver to the port, and then a server from its token to its source.
var plainIncidents = []plainIncident{
	// The client's configuration and its resolver.
	{name: "has-a-typo", cause: `did you mean has-a-typo\.shop`, build: misnamed("NAMEe.shop.svc.clusterset.local.")},
	{name: "other-namespace", cause: "no service default/other-namespace", build: misnamed("NAME.default.svc.clusterset.local.")},
	{name: "label-left-out", cause: `lacks the label "svc"`, build: misnamed("NAME.shop.clusterset.local.")},
	{name: "other-zone", cause: "outside the zone", build: misnamed("NAME.shop.svc.cluster.local.")},
	{name: "pinned-wrongly", cause: "no region north", build: misnamed("NAME.shop.svc.north.region.clusterset.local.")},
	{name: "not-forwarded", probed: true, subject: "resolver", cause: "NXDOMAIN", build: func(s *plainFixture) fault {
		s.declare(s.answering())
		m := s.machine()
		packets, err := m.Host().ListenPacket("udp", m.Address()+":53")
		s.Must(err)
		nameserver.On(s, packets) // it has no records
		s.probeFlags = []string{"--probe-resolver", s.resolver}
		return func() func() {
			s.probeFlags[1] = m.Address()
			repair := s.reconfigures(&s.resolver, m.Address()+":53")()
			return func() {
				repair()
				s.probeFlags[1] = s.resolver
			}
		}
	}},

	// The DNS server of each replica.
	{name: "one-dns-blocked", alone: true, probed: true, subject: "replica west-1", cause: "timed out", build: dnsBlocked("udp tcp", 1)},
	{name: "all-dns-blocked", alone: true, probed: true, subject: "replica west-0", cause: "timed out over UDP.*every other replica",
		build: dnsBlocked("udp", 0, 1, 2)},
	{name: "dns-only-udp", alone: true, probed: true, callsGoOn: true, subject: "replica west-2", cause: "timed out over TCP",
		build: dnsBlocked("tcp", 2)},
	{name: "replica-killed", alone: true, subject: "replica west-1", cause: "it is dead", build: func(s *plainFixture) fault {
		s.declare(s.answering())
		r := s.Replicas("west")[1]
		return func() func() {
			r.Kill()
			return func() {
				r.Start()
				r.Ready()
			}
		}
	}},

	// The answer.
	{name: "object-deleted", cause: "withdrawn at .* StaticService in cluster west-1 was deleted", build: func(s *plainFixture) fault {
		m := s.answering()
		remove := s.declare(m)
		return func() func() {
			remove()
			return func() { s.declare(m) }
		}
	}},
	{name: "left-empty", cause: "it has no endpoints", build: func(s *plainFixture) fault {
		m := s.answering()
		s.declare(m)
		return func() func() {
			s.declare()
			return func() { s.declare(m) }
		}
	}},

	// The route, the firewall and the port.
	{name: "host-is-gone", probed: true, cause: "timed out|no route", build: func(s *plainFixture) fault {
		m := s.answering()
		s.declare(m)
		return func() func() {
			s.Must(m.Host().Freeze())
			return func() { s.Must(m.Host().Thaw()) }
		}
	}},
	{name: "own-firewall", sample: true, probed: true, cause: `:8080 in cluster west-1 \(no route, or rejected by a firewall\)`,
		build: behindFirewall(1, "REJECT --reject-with icmp-host-prohibited")},
	{name: "one-of-three-drops", probed: true, cause: `^no connection to [0-9.]+:8080 in cluster west-1 \(timed out\) from east, west; clients`,
		build: behindFirewall(3, "DROP")},
	{name: "checked-elsewhere", probed: true, cause: `\(refused\)`, build: func(s *plainFixture) fault {
		m := s.machine()
		server := m.ServeText(port, "ok")
		m.ServeText(port+1, "ok")
		const spec = "{ports: [{name: http, port: %d}, {name: admin, port: %d}], check: {http: {port: admin}}, endpoints: [{address: %s}]}"
		s.apply("StaticService", fmt.Sprintf(spec, port, port+1, m.IP()))
		return func() func() {
			s.Must(server.Close())
			return func() { m.ServeText(port, "ok") }
		}
	}},
	{name: "fails-its-requests", probed: true, cause: "no successful call to .*test request: .*lacks the text", callsGoOn: true,
		build: func(s *plainFixture) fault {
			m := s.machine()
			server := m.ServeText(port, "ok")
			s.declare(m)
			s.apply("ResolutionPolicy", fmt.Sprintf("{service: %s, testRequest: {port: %d, path: /, contains: ok}}", s.name, port))
			replace := func(text string) {
				s.Must(server.Close())
				server = m.ServeText(port, text)
			}
			return func() func() {
				replace("down for maintenance")
				return func() { replace("ok") }
			}
		}},
	{name: "between-regions", probed: true, callsGoOn: true, subject: "connections from west to east", cause: "work within east.*a failover",
		build: func(s *plainFixture) fault {
			s.registered(s.machine())
			standby := s.registered(s.NewMachine("east")).Machine
			s.says(s.replica, standby.Address(), "endpoints", s.service)
			return func() func() {
				repair := s.firewall(fmt.Sprintf("INPUT -s %s -p tcp --dport %d -j DROP", s.network(), port), standby)()
				const obstacle = "its clients in west would be sent to cluster east-1, but 1 of 1 connections from there failed"
				probing := []string{"--probe", "--service", s.service}
				s.says(s.replica, obstacle, append([]string{"what-if", "west"}, probing...)...).Fails(s, 3)
				s.says(s.replica, obstacle, append([]string{"drill", "plan", "--evacuate", "west"}, probing...)...).Fails(s, 3)
				s.says(s.replica, obstacle, append([]string{"evacuate", "west", "--for", "1m", "--dry-run"}, probing...)...).Fails(s, 3)
				s.says(s.replica, "nothing was evacuated", append([]string{"evacuate", "west", "--for", "1m"}, probing...)...).Fails(s, 1)
				if out := s.replica.CLI(append([]string{"what-if", "east"}, probing...)...).Done(s).Out; strings.Contains(out, "failed:") {
					s.Errorf("expected the loss of east to do no harm, found\n%s", out)
				}
				return repair
			}
		}},

	// The server's token.
	{name: "token-expired", callsGoOn: true, cause: "refused 1 time, last from .*: it expired", build: func(s *plainFixture) fault {
		first, created := s.group("9", "--ttl", "1m"), time.Now()
		s.serveAs(first)
		return s.refusedMachine(func() {
			s.says(s.replica, `WARNING: token \w+ of shop/token-expired.*\n.*\n.*it expires at`, "check")
			time.Sleep(time.Until(created.Add(time.Minute + time.Second)))
		}, s.another(first))
	}},
	{name: "token-revoked", alone: true, callsGoOn: true, subject: "machine-token", cause: "it was revoked", build: func(s *plainFixture) fault {
		s.registered(s.machine())
		wl := s.group("9", "--description", "to-be-revoked")
		return s.refusedMachine(func() {
			id := regexp.MustCompile(`(?m)^(\w+) .*to-be-revoked`).FindStringSubmatch(s.Admin("west", "svid", "token", "list"))
			s.Admin("west", "svid", "token", "delete", "--yes", id[1])
		}, wl)
	}},
	{name: "revoked-in-use", alone: true, cause: `that machine's token \w+ is revoked`, build: func(s *plainFixture) fault {
		s.serveAs(s.group("9", "--description", "about-to-go")).AwaitRegistration(s.service)
		return func() func() {
			id := regexp.MustCompile(`(?m)^(\w+) .*about-to-go`).FindStringSubmatch(s.Admin("west", "svid", "token", "list"))
			s.Admin("west", "svid", "token", "delete", "--yes", id[1])
			return func() { s.registered(s.machine()) }
		}
	}},
	{name: "token-in-image", sample: true, callsGoOn: true, cause: "it was used already", build: func(s *plainFixture) fault {
		first := s.machine().As(s.service)
		s.serveAs(first)
		return s.refusedMachine(func() {}, s.another(first))
	}},

	// Its registration.
	{name: "new-subnet", callsGoOn: true, cause: `1 machine gave up.*192\.0\.2\.0/24`, build: func(s *plainFixture) fault {
		s.registered(s.machine())
		return s.refusedMachine(func() {}, s.machine().WithToken(s.service, "--service", s.service, "--cidr", "192.0.2.0/24"))
	}},
	{name: "group-is-full", callsGoOn: true, cause: "machine", build: func(s *plainFixture) fault {
		first := s.group("1")
		s.serveAs(first)
		return func() func() {
			p := s.serveAs(s.another(first))
			return func() { p.End(syscall.SIGTERM, s.Patience) }
		}
	}},
	{name: "replicas-out-of-reach", cause: "cut off", build: func(s *plainFixture) fault {
		_, peerPort, _ := net.SplitHostPort(s.replica.Peer)
		return s.firewall("OUTPUT -p tcp --dport "+peerPort+" -j DROP", s.registered(s.machine()).Machine)
	}},
	{name: "stopped-in-use", cause: "its last machine in cluster west-1 stopped registering it", build: func(s *plainFixture) fault {
		p := s.registered(s.machine())
		return func() func() {
			s.stop(p)
			return p.Restart
		}
	}},
	{name: "has-crashed", cause: "has crashed", build: func(s *plainFixture) fault { return s.crashes(s.registered(s.machine())) }},

	// Its check.
	{name: "check-fails", cause: "health check fails", build: func(s *plainFixture) fault {
		m := s.machine()
		server := m.ServeText(port, "ok")
		s.list(s.name, "http", m, "check: {http: {}, interval: 1s}")
		return func() func() {
			s.Must(server.Close())
			for _, r := range s.Replicas("") { // only one of them runs the check
				s.says(r, "in cluster west-1 is unhealthy: .*refused", "endpoints", s.service)
			}
			return func() { m.ServeText(port, "ok") }
		}
	}},
	{name: "own-check-fails", callsGoOn: true, cause: "health check fails", build: func(s *plainFixture) fault {
		ready := s.File("ready", "")
		s.process(s.machine(), "command:test -e "+ready).AwaitRegistration(s.service)
		return func() func() {
			s.Must(os.Remove(ready))
			s.says(s.Replica("east"), "in cluster west-1 is unhealthy: .*exit", "endpoints", s.service)
			return func() { s.Must(os.WriteFile(ready, nil, 0o600)) }
		}
	}},
	{name: "deploy-never-ready", cause: "never passed", build: func(s *plainFixture) fault {
		p := s.registered(s.machine())
		return func() func() {
			bad := s.process(s.machine(), "http:/wrong")
			s.stop(p) // the deploy does not wait for the new server
			return func() {
				s.stop(bad)
				p.Restart()
			}
		}
	}},

	// Its source.
	{name: "file-cut-short", sample: true, cause: "the services file of cluster west-1 stopped listing it", build: func(s *plainFixture) fault {
		whole := s.listed(s.answering())
		s.Fleet.Serve("west", whole)
		return func() func() {
			s.says(s.Replica("east"), `shop/file-cut-short +west +[1-9]`, "top", s.service)
			s.Fleet.Serve("west", whole[:strings.LastIndex(whole, "  - ")])
			s.says(s.Replica("east"), "was withdrawn at .*, when the services file of cluster west-1", "resolve", s.service)
			return func() { s.Fleet.Serve("west", whole) }
		}
	}},
	{name: "file-cut-in-a-line", alone: true, callsGoOn: true, subject: `\(source\)`, cause: "west.yaml", build: func(s *plainFixture) fault {
		whole := s.listed(s.answering())
		s.Fleet.Serve("west", whole)
		return func() func() {
			s.Fleet.Serve("west", whole[:len(whole)-10])
			return func() { s.Fleet.Serve("west", whole) }
		}
	}},
}

var plainSituations = []plainSituation{
	{name: "deploy-and-rollback", sample: true, play: func(s *plainFixture) {
		s.registered(s.machine())
		p := s.registered(s.machine())
		s.plainCalls()
		for range 2 {
			s.stop(p)
			p.Restart()
			p.AwaitRegistration(s.service)
		}
	}},
	{name: "only-server-restarts", play: func(s *plainFixture) {
		p := s.registered(s.machine())
		s.plainCalls()
		s.stop(p)
		p.Restart()
		p.AwaitRegistration(s.service)
	}},
	{name: "scaled-out-and-in", play: func(s *plainFixture) {
		first := s.group("9")
		s.serveAs(first)
		s.plainCalls()
		more := []*world.Workload{s.another(first), s.another(first)}
		for range 3 {
			for _, wl := range more {
				p := s.serveAs(wl)
				p.AwaitRegistration(s.service)
				s.stop(p)
			}
		}
	}},
	{name: "blue-green-and-back", play: func(s *plainFixture) {
		colors := []*world.Machine{s.answering(), s.answering()}
		s.declare(colors[0])
		s.plainCalls()
		for i := range 6 {
			s.declare(colors[(i+1)%2])
			s.says(s.replica, colors[(i+1)%2].Address()+" ", "endpoints", s.service)
		}
	}},
	{name: "retired-with-clients", play: func(s *plainFixture) {
		p := s.registered(s.machine())
		s.plainCalls().Stop()
		s.stop(p)
	}},
	{name: "search-domains", play: func(s *plainFixture) {
		s.declare(s.answering())
		s.plainCalls()
		for _, host := range []string{s.name + ".default.svc.clusterset.local.", s.host + "shop.svc.clusterset.local.", s.host + "corp.example."} {
			load.Start(s, callInterval, (&plainFixture{fixture: s.fixture, host: host, resolver: s.resolver}).call)
		}
	}},
	{name: "probe-finds-nothing", play: func(s *plainFixture) {
		s.registered(s.machine())
		s.plainCalls()
		s.Must(isQuiet(only(s.about(), s.probe())))
	}},
	{name: "admits-only-clients", play: func(s *plainFixture) {
		m := s.answering()
		s.firewall(fmt.Sprintf("INPUT ! -s %s -p tcp --dport %d -j REJECT", s.visitor.IP(), port), m)()
		s.declare(m)
		s.apply("ResolutionPolicy", fmt.Sprintf("{service: %s, skipProbes: true}", s.name))
		s.plainCalls()
		s.says(s.Replica("east"), "skipProbes", "get", "policy", s.service, "-o", "yaml")
		s.says(s.replica, "tried 0 connections", "check", "--probe", "--probe-service", s.service)
	}},
}
