package capture

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/federator/federator/test/support/must"
)

// nft runs a script in the namespace, and returns its output.
func (n *namespace) nft(script string) string {
	n.t.Helper()
	if _, err := exec.LookPath("nft"); err != nil {
		n.t.Skip("nft is not installed")
	}
	var out []byte
	must.OK(n.t, n.do(func() (err error) {
		cmd := exec.Command("nft", "-f", "-")
		cmd.Stdin = strings.NewReader(script + "\n")
		if out, err = cmd.CombinedOutput(); err != nil {
			err = fmt.Errorf("%w: %.2000s", err, out)
		}
		return err
	}))
	return string(out)
}

// capturedProgram installs rules with every option. Their cgroups do not exist, as after a boot.
func capturedProgram(t *testing.T) (n *namespace, c *ProgramCapture, install func()) {
	n = newNamespace(t)
	c, install = captureProgram(n)
	return n, c, install
}

func captureProgram(n *namespace) (c *ProgramCapture, install func()) {
	inCgroup := func(id uint64) Cgroup { return Cgroup{ID: 1<<40 + id, MinLevel: 2, MaxLevel: 14} }
	p := Program{
		Cgroup:                  inCgroup(1),
		SidecarCgroup:           inCgroup(2),
		CheckCgroup:             inCgroup(3),
		ParentCgroup:            1 << 40,
		OutboundPort:            27482,
		InboundPort:             27450,
		DNSPort:                 27514,
		Ports:                   []uint16{80, 8080},
		Address:                 netip.MustParseAddr("2001:db8::1"),
		Nameservers:             []netip.Addr{netip.MustParseAddr("192.0.2.53"), netip.IPv6Loopback()},
		ExcludeOutboundPorts:    []uint16{25},
		ExcludeOutboundNetworks: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")},
	}
	c = &ProgramCapture{}
	n.t.Cleanup(c.Close)
	install = func() { must.OK(n.t, n.do(func() error { return c.Install(p) })) }
	install()
	return c, install
}

func TestASavedRulesetLoadsAfterABootAndWhileTheProgramRuns(t *testing.T) {
	n, _, _ := capturedProgram(t)
	n.nft("add table inet firewall")
	saved := "flush ruleset\n" + n.nft("list ruleset")
	for owned, at := range []*namespace{newNamespace(t), n} {
		at.nft(saved)
		if tables := at.nft("list tables"); !strings.Contains(tables, "firewall") || strings.Count(tables, "federator_owned") != owned {
			t.Errorf("expected the firewall and %d owned tables, found:\n%s", owned, tables)
		}
	}
}

func TestOneTableSurvivesTheFirewallAndTheOtherSurvivesTheProcess(t *testing.T) {
	n, c, install := capturedProgram(t)
	intact := func() (yes bool) {
		must.OK(t, n.do(func() (err error) {
			yes, err = c.Intact()
			return err
		}))
		return yes
	}
	for _, change := range []string{
		"flush ruleset",
		"flush table inet federator_mesh_0",
		"flush chain inet federator_mesh_0 outbound",
		"insert rule inet federator_mesh_0 guard_input accept",
		"add table inet federator_mesh_0 { flags dormant; }",
	} {
		if n.nft("add table inet other"); !intact() {
			t.Fatalf("the table counts as changed before %q", change)
		}
		if n.nft(change); intact() {
			t.Errorf("%q is not noticed", change)
		}
		if _, owned, _ := strings.Cut(n.nft("list ruleset"), "federator_owned"); !strings.Contains(owned, "redirect to :27482") {
			t.Errorf("%q has removed the owned rules", change)
		}
		install()
	}
	c.Close()
	if tables := n.nft("list tables"); strings.Contains(tables, "federator_owned") || !intact() {
		t.Errorf("the end of the process leaves:\n%s", tables)
	}
}
