//go:build e2e

package machines

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// habit is what a client does when DNS changes.
type habit int

const (
	resolves habit = iota
	caches         // for 30 s
	keeps          // its connection
	neverResolves
)

type program struct {
	name  string
	habit habit
	// start returns the process that prints the calls. target is HOST:PORT.
	start func(w site, m *world.Machine, target string) *world.Process
}

func direct(command ...string) func(site, *world.Machine, string) *world.Process {
	return func(_ site, m *world.Machine, target string) *world.Process {
		args := slices.Clone(command)
		args[slices.Index(args, "URL")] = "http://" + target + "/"
		return m.Launch("caller", m.Command(args...))
	}
}

// proxied starts a proxy on port 80, whose last argument is its configuration, and a caller of it.
func proxied(config string, command ...string) func(site, *world.Machine, string) *world.Process {
	return func(w site, m *world.Machine, target string) *world.Process {
		text := strings.NewReplacer("TARGET", target, "RESOLVER", w.Replica("west").DNS, "SCRATCH", w.Path("proxy")).Replace(config)
		m.Launch("proxy", m.Command(append(slices.Clone(command), w.File("proxy.conf", text))...))
		return m.Launch("caller", m.Command(world.Self(callerRole, "http://127.0.0.1/")...))
	}
}

func nginx(location string) func(site, *world.Machine, string) *world.Process {
	const config = `daemon off; master_process off; pid SCRATCH; events {}
		http { access_log off; resolver RESOLVER ipv6=off; server { listen 80; location / { proxy_connect_timeout 1s; %s } } }`
	return proxied(fmt.Sprintf(config, location), "nginx", "-e", "stderr", "-c")
}

func haproxy(serverOptions string) func(site, *world.Machine, string) *world.Process {
	const config = `
resolvers federator
  nameserver west RESOLVER
listen web
  mode http
  timeout connect 1s
  timeout client 1m
  timeout server 1m
  bind :80
  server web TARGET %s
`
	return proxied(fmt.Sprintf(config, serverOptions), "haproxy", "-db", "-f")
}

func (w site) programs() []program {
	script := func(name string) string { return must.Get(filepath.Abs("testdata/" + name)) }
	all := []program{
		{"Go", keeps, direct(world.Self(callerRole, "URL")...)},
		{"Go with new connections", resolves, direct(world.Self(callerRole, "URL", "close")...)},
		{"nginx with a literal name", neverResolves, nginx("proxy_pass http://TARGET;")},
		{"HAProxy without resolvers", neverResolves, haproxy("")},
	}
	if !suite.Full.Selected() {
		return all
	}
	classes := w.Path("classes")
	if out, err := exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "--release", "25", "-d", classes, script("Caller.java")).CombinedOutput(); err != nil {
		w.Fatalf("javac: %v: %s", err, out)
	}
	modules := w.Path("modules")
	if out, err := exec.Command("python3", "-m", "pip", "install", "--only-binary", ":all:", "--target", modules, "requests==2.34.2").CombinedOutput(); err != nil {
		w.Fatalf("pip: %v: %s", err, out)
	}
	return append(all,
		program{"Node", keeps, direct("node", script("caller.mjs"), "URL")},
		program{"Python", keeps, direct("env", "PYTHONPATH="+modules, "python3", script("caller.py"), "URL")},
		program{"Java", caches, direct("java", "-Xmx64m", "-XX:TieredStopAtLevel=1", "-cp", classes, "Caller", "URL")},
		program{"nginx with a variable", resolves, nginx("set $target TARGET; proxy_pass http://$target;")},
		program{"HAProxy with resolvers", keeps, haproxy("resolvers federator resolve-prefer ipv4")},
	)
}

// shop is one service with a server in each region, and one client of each program in west.
type shop struct {
	site
	service    string
	west, east *world.Process
	clients    []caller
	// settled is how long all clients that follow by themselves need for that.
	settled time.Duration
}

type caller struct {
	program
	*world.Process
}

func (w site) newShop(name string, programs []program) *shop {
	s := &shop{site: w, service: "shop/" + name, settled: 12 * time.Second}
	serve := func(region string) *world.Process {
		flags := []string{"--service", s.service, "--port", "http=8080", "--check", "http:/", "--check-timeout", "10s"}
		p := w.NewMachine(region).As(s.service).Run("server", slices.Concat(flags, []string{"--"}, world.Self(loggingServerRole, region))...)
		p.AwaitRegistration(s.service)
		return p
	}
	s.west, s.east = serve("west"), serve("east")
	s.applyPolicy(nil)
	w.answersIn("west", s.service, s.west)
	resolver, _, _ := strings.Cut(w.Replica("west").DNS, ":")
	for _, p := range programs {
		m := w.NewMachine("west")
		m.Setup = "mount --bind " + w.File("resolv.conf", "nameserver "+resolver+"\n") + " /etc/resolv.conf"
		s.clients = append(s.clients, caller{p, p.start(w, m, fleet.ServiceName(s.service)+":8080")})
		if p.habit == caches {
			s.settled = 40 * time.Second
		}
	}
	for _, c := range s.clients {
		c.AwaitOutput(" west\n")
	}
	return s
}

func (w site) answersIn(region, service string, server *world.Process) {
	w.Await("DNS", func() error { return inDNS(w.Replica(region), service, &machine{ip: server.Machine.Address()}) })
}

var logLine = regexp.MustCompile(`(?m)^(\d{13}) (\S+)$`)

// logged returns the times since one at which a process has printed a text.
func logged(p *world.Process, text string, since time.Time) (after []time.Duration) {
	for _, line := range logLine.FindAllStringSubmatch(string(must.Get(os.ReadFile(p.Log))), -1) {
		if at := time.UnixMilli(must.Get(strconv.ParseInt(line[1], 10, 64))); line[2] == text && at.After(since) {
			after = append(after, at.Sub(since))
		}
	}
	return after
}

// lastAtWest returns how long after a time the server of west has logged the last call of a client.
func (s *shop) lastAtWest(c caller, since time.Time) time.Duration {
	return slices.Max(append(logged(s.west, c.Machine.Address(), since), 0))
}

// agrees fails unless a statement names exactly the clients that the server of west has logged in the 2 s before a time.
func (s *shop) agrees(statement, verb string, at time.Time, stays ...habit) error {
	for _, c := range s.clients {
		calls := logged(s.west, c.Machine.Address(), at.Add(-2*time.Second))
		isLogged := len(calls) > 0 && calls[0] < 2*time.Second
		sentence := regexp.MustCompile(`\b` + regexp.QuoteMeta(c.Machine.Address()) + " " + verb + `[^;\n]*`).FindString(statement)
		isKept := strings.Contains(sentence, "on a connection that is")
		if isLogged != slices.Contains(stays, c.habit) || isLogged != (sentence != "") || c.habit == keeps && isLogged && !isKept {
			return fmt.Errorf("%s at %s: the server has logged it: %v, and federator says:\n%s", c.name, c.Machine.Address(), isLogged, statement)
		}
	}
	return nil
}

func (s *shop) awaitAgreement(stays ...habit) (list string) {
	s.Await("the list to agree with the server's log", func() error {
		list = strings.Join(regexp.MustCompile(".*"+s.service+".*").FindAllString(s.Admin("east", "evacuate"), -1), "\n")
		return s.agrees(list, "still calls", time.Now(), stays...)
	})
	return list
}

// drill returns the output and the exit code of a drill, and when its hold ended.
func (s *shop) drill(flags ...string) (out string, code int, restored time.Time) {
	args := strings.Fields("drill start --evacuate west --ramp 1s --return 1s --watch-after 1s --wait --service " + s.service)
	cmd := s.Command(slices.Concat(args, flags, []string{"--hold", s.settled.String(), "--socket", s.Replica("east").Sock})...)
	restored = time.Now().Add(time.Second + s.settled)
	printed, _ := cmd.CombinedOutput() // the code says how it ended
	return string(printed), cmd.ProcessState.ExitCode(), restored
}

// newSiteWithResolver returns west and east. The clients of west can use its replica as their name server.
func newSiteWithResolver(t *testing.T) site {
	place := world.New(t, "west", "east")
	west := place.Place("west", "west-0")
	west.DNS = strings.Replace(west.DNS, ":8600", ":53", 1) // the clients' resolv.conf cannot name a port
	west.Init()
	return newSite(place, world.Region{Name: "east"})
}

// The table in docs/reference/measurements.md has the figures that this test logs.
func TestRealClientsAreSeenAndMoved(t *testing.T) {
	w := newSiteWithResolver(t)
	programs := w.programs()
	w.run("evacuation", func(w site) { w.newShop("evacuated", programs).testEvacuation() })
	w.run("drill", func(w site) { w.newShop("drilled", programs).testDrill() })
	w.run("loss", func(w site) {
		suite.Full.Require(w)
		w.newShop("lost", programs).testLoss()
	})
	w.run("maintenance", func(w site) {
		suite.Full.Require(w)
		keeping := slices.DeleteFunc(slices.Clone(programs), func(p program) bool { return p.habit != keeps })
		w.newShop("maintained", keeping).testMaintenance()
	})
	w.run("clean stop", func(w site) {
		suite.Full.Require(w)
		w.newShop("stopped", programs).testCleanStop()
	})
}

func (s *shop) testMaintenance() {
	began := time.Now()
	s.Admin("west", "maintenance", "start", s.west.Machine.Address(), "--reason", "test", "--close-connections")
	for _, c := range s.clients {
		s.Await(c.name+" to move", func() error {
			if len(logged(c.Process, "east", began)) == 0 {
				return errors.New("east has answered none of its calls")
			}
			return nil
		})
		s.Logf("%s: last call to west %s after the maintenance began", c.name, s.lastAtWest(c, began))
	}
}

func (s *shop) testEvacuation() {
	evacuate := []string{"evacuate", "west", "--service", s.service, "--for", "10m"}
	began := time.Now()
	s.Admin("east", evacuate...)
	if list := s.awaitAgreement(keeps, neverResolves); !regexp.MustCompile(`100% +unknown +[1-9]`).MatchString(list) {
		s.Errorf("expected an unknown rate of requests, and open connections; found:\n%s", list)
	}
	s.Await("check to name the clients", func() error {
		out := s.Replica("west").CLI("check").Out
		if first := s.clients[0].Machine.Address() + " still calls " + s.west.Machine.Address(); !strings.Contains(out, "(still-called)") ||
			!strings.Contains(s.Admin("west", "top", s.service, "--connections"), "still calls the withdrawn endpoint") {
			return fmt.Errorf("expected a warning such as %q, found:\n%s", first, out)
		}
		return nil
	})
	for _, c := range s.clients {
		s.Logf("%s: last call to west %s after the evacuation, of %s", c.name, s.lastAtWest(c, began), time.Since(began).Round(time.Second))
	}
	began = time.Now()
	s.Admin("east", append(evacuate, "--close-connections")...)
	s.awaitAgreement(neverResolves)
	for _, c := range s.clients {
		last, failed := s.lastAtWest(c, began), len(logged(c.Process, "failed", began))
		s.Logf("%s: last call to west %s after the closing began; %d calls failed", c.name, last, failed)
		if c.habit == keeps && (last > 10*time.Second || failed > 1) {
			s.Errorf("%s: expected it to move within 10 s, and to lose at most the call that meets the close", c.name)
		}
	}
}

func (s *shop) testDrill() {
	out, code, restored := s.drill()
	if err := s.agrees(out, "still called", restored, keeps, neverResolves); err != nil || code != 3 || !strings.Contains(out, "--close-connections") {
		s.Fatalf("expected a failed drill with advice, found the exit code %d and %v:\n%s", code, err, out)
	}
	s.Log(out)
	s.stopThoseThatNeverResolve()
	if out, code, _ := s.drill("--close-connections"); code != 0 || !strings.Contains(out, "the real traffic of "+s.service+" left") {
		s.Errorf("expected the drill to pass when it closes connections, found the exit code %d:\n%s", code, out)
	}
}

// stopThoseThatNeverResolve also takes them off the list of callers, or the next drill would miss them.
func (s *shop) stopThoseThatNeverResolve() {
	var retired []string
	s.clients = slices.DeleteFunc(s.clients, func(c caller) bool {
		if c.habit == neverResolves {
			c.Kill()
			retired = append(retired, c.Machine.Address()+"/32")
		}
		return c.habit == neverResolves
	})
	s.applyPolicy(retired)
}

func (s *shop) applyPolicy(ignored []string) {
	s.Apply(fmt.Sprintf(`{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {namespace: shop, name: %s},
		spec: {service: %[1]s, ramp: 0s, testRequest: {port: 8080, path: /}, ignoreCallers: [%s]}}`,
		strings.TrimPrefix(s.service, "shop/"), strings.Join(ignored, ", ")))
}

// The clients that a drill names even with closing turned on are those that never recover.
func (s *shop) testLoss() {
	lost := time.Now()
	s.west.Machine.PowerOff()
	for _, c := range s.clients {
		if c.habit != neverResolves {
			c.AwaitOutput(" east\n")
			s.Logf("%s: recovered after %s; %d calls failed", c.name, logged(c.Process, "east", lost)[0], len(logged(c.Process, "failed", lost)))
		}
	}
	for _, c := range s.clients {
		if c.habit == neverResolves && len(logged(c.Process, "east", lost)) > 0 {
			s.Errorf("%s has recovered", c.name)
		}
	}
}

func (s *shop) testCleanStop() {
	s.stopThoseThatNeverResolve()
	began := time.Now()
	s.west.Signal(syscall.SIGTERM)
	for _, c := range s.clients {
		c.AwaitOutput(" east\n")
		if failed := len(logged(c.Process, "failed", began)); failed > 1 {
			s.Errorf("%s: %d calls failed", c.name, failed)
		}
	}
}
