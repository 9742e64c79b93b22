//go:build e2e

package encryption

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

const (
	service, port = "shop/web", 8080
	// enough is the number of calls of each kind that are made in each state.
	enough = 8
)

// fixture is the only server of a strict service, and the calls that go on during each event.
type fixture struct {
	*site
	random *rand.Rand
	server *server
	// neighbour is a meshed program on the server's machine.
	neighbour *world.Program
	// byAddress are the meshed calls to the server's address, and plaintext are the calls without a sidecar.
	byAddress, plaintext *load.Load
}

type event struct {
	name string
	play func(*fixture)
}

func events() []event {
	all := []event{
		{"the server drains", (*fixture).drain},
		{"the server crashes", (*fixture).crash},
		{"the server is in maintenance", (*fixture).maintain},
		{"the rulesets are flushed", (*fixture).flushRulesets},
		{"the tables are flushed", (*fixture).flushTables},
		{"the rulesets are saved and loaded", (*fixture).reloadRulesets},
		{"connections are not tracked", (*fixture).stopTracking},
		{"source ports are used again", (*fixture).reusePorts},
		{"source ports of reset connections are used again", (*fixture).reuseResetPorts},
	}
	if suite.Full.Selected() {
		all = append(all, event{"a replica stops during a drain", (*fixture).drainWithoutReplica}, event{"the lease ends", (*fixture).endLease})
	}
	return all
}

// playEvents plays every event, in the order of the seed.
func (s *site) playEvents() {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("FEDERATOR_SEED"), "1"), 10, 64)
	s.Must(err)
	s.Logf("FEDERATOR_SEED=%d", seed)
	c := &fixture{site: s, random: rand.New(rand.NewPCG(seed, 0))}
	m := s.Machine("west", "server")
	check := fmt.Sprintf("command:curl -sf %s", m.URL(port)) // health checks must pass on a strict port
	c.server = s.serve(m.As("shop/web"), service, []string{fmt.Sprint("http=", port)}, "--drain", "1h", "--check", "http:/", "--check", check,
		"--check-timeout", "10s")
	c.neighbour = m.AsCaller("shop/neighbour").Program("--mesh")
	s.Admin("west", "mtls", "require", service, "--force")
	s.awaitStrict(c.server.address(port))

	all := events()
	c.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, e := range all {
		c.during(e)
	}
}

// during plays an event while every kind of caller calls. The server must then be as it was before.
func (c *fixture) during(e event) {
	const interval = 50 * time.Millisecond
	address := c.server.address(port)
	var meshed []load.Call
	for _, host := range []string{fleet.ServiceName(service), fleet.PinnedName(service, "west")} {
		meshed = append(meshed, get(c.caller, fmt.Sprint(host, ":", port), marker))
	}
	meshed = append(meshed, get(c.neighbour, address, marker), get(c.server, address, marker))
	c.watch(e.name, func() {
		others := load.Start(c, 4*interval, meshed...)
		c.byAddress = load.Start(c, interval, get(c.caller, address, marker))
		c.plaintext = load.Start(c, interval, get(c.stranger, address, ""), get(c.server.Machine, address, ""))
		c.byAddress.AwaitAnswers(1, "served")
		e.play(c)
		for _, call := range append(meshed, get(c.caller, address, marker)) {
			c.AwaitAnswer(call, "served")
		}
		others.Stop()
		c.byAddress.Stop()
		if calls := c.plaintext.Stop(); len(calls.Failures()) < len(calls) {
			c.Errorf("the strict port has answered %d of %d plaintext calls", len(calls)-len(calls.Failures()), len(calls))
		}
	})
}

// staysServed fails if a call to the server's address fails while something happens, or soon afterwards.
func (c *fixture) staysServed(happen func()) {
	c.Helper()
	began := time.Now()
	happen()
	c.byAddress.AwaitMore(enough)
	if failed := c.byAddress.Outcomes().Since(began).Failures(); len(failed) > 0 {
		c.Errorf("%d meshed calls have failed, first %v", len(failed), failed[0])
	}
}

func (c *fixture) awaitWithdrawal() {
	c.Await("the endpoint to be withdrawn", func() error {
		if found, _ := c.Replica("west").Lookup(fleet.PinnedName(service, "west")); slices.Contains(found, c.server.Machine.Address()) {
			return errors.New("it is listed")
		}
		return nil
	})
}

// restart kills the server, and starts it again. Its port is called before it is registered.
func (c *fixture) restart() {
	c.Must(c.server.web.Close())
	c.server.Restart()
	c.listen(c.server)
	c.server.AwaitRegistration(service)
}

func (c *fixture) drain() {
	c.staysServed(func() {
		c.server.Signal(syscall.SIGTERM)
		c.awaitWithdrawal()
	})
	c.restart()
}

func (c *fixture) drainWithoutReplica() {
	c.server.Signal(syscall.SIGTERM)
	c.awaitWithdrawal()
	replicas := c.Replicas("west")
	stopped := replicas[c.random.IntN(len(replicas))]
	stopped.Kill()
	c.byAddress.AwaitMore(10 * enough) // sidecars move to another replica within two seconds
	stopped.Start()
	stopped.Ready()
	c.restart()
}

func (c *fixture) crash() {
	c.server.Kill()
	c.plaintext.AwaitMore(enough)
	c.restart()
}

func (c *fixture) endLease() {
	c.server.Signal(syscall.SIGSTOP)
	c.staysServed(c.awaitWithdrawal)
	c.server.Signal(syscall.SIGCONT)
	c.server.AwaitRegistration(service)
}

func (c *fixture) maintain() {
	c.staysServed(func() {
		c.Admin("west", "maintenance", "start", c.server.Machine.Address(), "--reason", "test", "--force")
		c.awaitWithdrawal()
	})
	c.Admin("west", "maintenance", "stop", c.server.Machine.Address())
	c.server.AwaitRegistration(service)
}

// machines returns those of the caller and of the server.
func (c *fixture) machines() []*world.Machine {
	return []*world.Machine{c.caller.Machine, c.server.Machine}
}

func (c *fixture) nft(m *world.Machine, args ...string) string {
	c.Helper()
	return m.Exec(append([]string{"nft"}, args...)...).OK(c).Out
}

// breakRules changes the rules of both machines, and waits until they are back.
func (c *fixture) breakRules(change func(*world.Machine)) {
	lines := func(m *world.Machine) int { return strings.Count(c.nft(m, "--terse", "list", "ruleset"), "\n") }
	var before []int
	c.staysServed(func() {
		for _, m := range c.machines() {
			before = append(before, lines(m))
			change(m)
		}
	})
	for i, m := range c.machines() {
		c.Await("the rules of "+m.String()+" to be repaired", func() error {
			if now := lines(m); now != before[i] {
				return fmt.Errorf("they have %d lines instead of %d", now, before[i])
			}
			return nil
		})
	}
}

func (c *fixture) flushRulesets() {
	c.breakRules(func(m *world.Machine) { c.nft(m, "flush", "ruleset") })
}

func (c *fixture) flushTables() {
	c.breakRules(func(m *world.Machine) { c.nft(m, "flush", "table", "inet", "federator_mesh_0") })
}

// reloadRulesets loads the saved rules on the same machine, and on one that stands for it after a boot.
func (c *fixture) reloadRulesets() {
	c.breakRules(func(m *world.Machine) {
		saved := c.File("nftables.conf", "flush ruleset\n"+c.nft(m, "list", "ruleset"))
		c.nft(c.NewMachine("west"), "-f", saved)
		c.nft(m, "-f", saved)
	})
}

// stopTracking exempts the port from connection tracking, first at the caller and then at the server.
func (c *fixture) stopTracking() {
	const rules = `add table inet raw
		add chain inet raw output { type filter hook output priority raw; }
		add chain inet raw prerouting { type filter hook prerouting priority raw; }
		add rule inet raw output tcp dport %[1]d notrack
		add rule inet raw prerouting tcp dport %[1]d notrack`
	for _, m := range c.machines() {
		c.nft(m, fmt.Sprintf(rules, port))
		c.byAddress.AwaitMore(enough)
		c.nft(m, "delete", "table", "inet", "raw")
	}
}

// reusePorts leaves the caller so few source ports that its connections meet the remains of earlier ones.
func (c *fixture) reusePorts() {
	began := time.Now()
	defer c.narrowPorts(c.caller.Machine)()
	c.byAddress.AwaitMore(5 * enough)
	if failed := c.byAddress.Stop().Since(began).Failures(); len(failed) > 0 { // some would hang
		c.Errorf("%d meshed calls have failed, first %v", len(failed), failed[0])
	}
}

// reuseResetPorts does that on both machines, while the strict port resets the plaintext calls of both. Linux takes a new
// connection from the source port of such a call for the old one.
func (c *fixture) reuseResetPorts() {
	for _, m := range c.machines() {
		defer c.narrowPorts(m)()
	}
	reset := load.Start(c, 10*time.Millisecond, get(c.caller.Machine, c.server.address(port), ""))
	reset.AwaitMore(20 * enough)
	reset.Stop()
}

func (c *fixture) narrowPorts(m *world.Machine) (restore func()) {
	const setting = "net.ipv4.ip_local_port_range"
	before := strings.TrimSpace(m.Exec("sysctl", "-n", setting).OK(c).Out)
	m.Exec("sysctl", "-w", setting+"=50000 50127").OK(c)
	return func() { m.Exec("sysctl", "-w", setting+"="+before).OK(c) }
}
