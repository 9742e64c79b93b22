//go:build e2e

package mesh

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/peering/svid"
	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/network/wan"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

// No firewall stands between the callers and the partner in these tests, so a call that fell back would arrive.

func TestCallsLeaveOnlyThroughTheirGateway(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	w := world.New(t, "west")
	p := newPartner(w, "west")
	w.Federate(west)
	exit, caller := w.Machine("west", "exit"), w.Machine("west", "caller")
	w.Apply(p.services(""))
	program := caller.AsCaller("shop/frontend").Program("--mesh")
	p.awaitExit(program, caller)
	direct, err := program.DialContext(t.Context(), "tcp", "api.example.com:443")
	w.Must(err)
	defer direct.Close()
	w.Must(tls.Client(direct, &tls.Config{ServerName: "api.example.com", InsecureSkipVerify: true}).Handshake())

	w.Apply(p.services("via: exit"))
	p.awaitFailure(program)
	w.Await("the direct connection to close", func() error {
		_ = direct.SetDeadline(time.Now().Add(time.Second))
		_, err := io.Copy(io.Discard, direct)
		return err
	})
	p.strangers()
	calls := load.Start(t, 50*time.Millisecond, slices.Collect(maps.Values(p.calls(program, 5*time.Second)))...)
	awaitProblem(w, "west", "external-service-rejected", "warning")

	w.Apply(p.gateway("namespaces: [shop]", exit))
	awaitProblem(w, "west", "egress-gateway-down", "error")
	envoy := exit.EgressGateway("--source-ip", exit.Address())
	p.awaitExit(program, exit)
	awaitProblem(w, "west", "egress-gateway-down", "")
	w.Await("top to show the gateway and the service", func() error {
		if out := w.Replica("west").CLI("top").Out; !strings.Contains(out, gateway.DefaultService) || !strings.Contains(out, "shop/mail") {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})

	for destination, want := range map[string]string{
		"a.files.example.com:443": "egressgateway/exit in west, as " + exit.Address(),
		p.Address() + ":25":       "external service shop/mail",
	} {
		if out := w.Admin("west", "explain", "--machine", "shop/frontend", destination); !strings.Contains(out, want) {
			t.Errorf("expected %q in:\n%s", want, out)
		}
	}

	for name, change := range map[string]func(){
		"the namespace may not use it": func() { w.Apply(p.gateway("namespaces: [bank]", exit)) },
		"it is deleted":                func() { w.Admin("west", "delete", "egressgateway", "exit") },
		"a policy allows only the partner's address": func() {
			w.Enforce(egressPolicy("allow: [{networks: [" + p.Address() + "]}]"))
		},
	} {
		w.Step(name, func() {
			change()
			p.awaitFailure(program)
			w.Apply(p.gateway("namespaces: [shop]", exit) + egressPolicy("allow: [{externalServices: ['*']}, {networks: [10.0.0.0/8]}]"))
			p.awaitExit(program, exit)
			if seen := p.strangers(exit.Address()); len(seen) > 0 {
				w.Errorf("the partner has seen %v", seen)
			}
		})
	}
	w.Step("a slow program gets the end of a download", func() { downloadSlowly(w, program) })
	w.Step("a connection does not name its host in time", func() { callWithoutNames(w, p, program, exit) })
	w.Step("a firewall leaves only the gateway", func() { callBehindFirewall(w, p, exit) })
	w.Step("a gateway drains", func() { drainUnderLoad(w, p, program, exit) })
	w.Step("the gateway checks by itself", func() { tunnelWithoutSidecar(w, p, exit, envoy) })
	calls.Stop()
	if seen := p.strangers(exit.Address()); len(seen) > 0 {
		t.Errorf("the partner has seen %v", seen)
	}
}

func egressPolicy(spec string) string {
	return "{apiVersion: federator.dev/v1alpha1, kind: EgressPolicy, metadata: {name: outside, namespace: shop}, spec: {" + spec + "}}\n---\n"
}

func callBehindFirewall(w *world.World, p *partner, exit *world.Machine) {
	walled := w.Machine("west", "walled")
	program := walled.AsCaller("shop/frontend").Program("--mesh")
	w.AwaitAnswer(walled.Get(p.URL(81)), walled.Address())
	// The partner is also the name server, so only DNS is added to the printed rules.
	inside := exit.Address() + "," + w.Machine("west", "west-0").Address()
	rules := w.Run("egress", "firewall", "--inside", inside).OK(w).Out + "insert rule inet only_through_egress_gateways output udp dport 53 accept\n"
	walled.Exec("nft", "-f", w.File("firewall.nft", rules)).OK(w)
	p.awaitExit(program, exit)
	for name, call := range map[string]load.Call{"without a sidecar": walled.Get(p.URL(81)), "to an undeclared port": program.Get(p.URL(81))} {
		if answer, err := call.Within(5 * time.Second)(w.Context()); err == nil {
			w.Errorf("a call %s came from %s", name, answer)
		}
	}
	if seen := p.strangers(exit.Address(), walled.Address()); len(seen) > 0 {
		w.Errorf("the partner has seen %v", seen)
	}
}

// drainUnderLoad adds a second Envoy, and takes it away again without a failed call.
func drainUnderLoad(w *world.World, p *partner, program *world.Program, exit *world.Machine) {
	second := w.Machine("west", "second")
	second.EgressGateway()
	calls := load.Start(w, 200*time.Millisecond, slices.Collect(maps.Values(p.calls(program, 10*time.Second)))...)
	calls.AwaitAnswers(1, second.Address())
	second.Exec(w.Binary(), "gateway", "drain", "--wait", "15s").OK(w)
	second.PowerOff()
	calls.AwaitMore(100)
	if failed := calls.Stop().Failures(); len(failed) > 0 {
		w.Errorf("%d calls failed: %v", len(failed), failed[0])
	}
	if seen := p.strangers(exit.Address(), second.Address()); len(seen) > 0 {
		w.Errorf("the partner has seen %v", seen)
	}
}

// downloadSlowly is far behind when the server closes its connection.
func downloadSlowly(w *world.World, program *world.Program) {
	transport := &http.Transport{DialContext: program.DialContext, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	response, err := (&http.Client{Transport: transport, Timeout: w.Patience}).Get("https://a.files.example.com/large")
	w.Must(err)
	defer response.Body.Close()
	for left := largeDownload; left > 0; left -= 1 << 20 {
		_, err := io.CopyN(io.Discard, response.Body, 1<<20)
		w.Must(err)
		time.Sleep(40 * time.Millisecond)
	}
}

// callWithoutNames makes the connections that a sidecar could mistake for those to another server.
func callWithoutNames(w *world.World, p *partner, program *world.Program, exit *world.Machine) {
	for _, tt := range []struct {
		port, serverName, text string
		pause                  time.Duration
	}{
		{port: "443"},
		{port: "443", serverName: "alias.test"},
		{port: "443", serverName: "a+b.files.example.com"},
		{port: "443", serverName: "API.example.com", pause: 1500 * time.Millisecond},
		{port: "443", text: "not TLS\r\n\r\n"},
		{port: "80", text: "GET / HTTP/1.1\r\nHost: " + p.Address() + "\r\n\r\n"},
		{port: "80", text: "GET / HTTP/1.0\r\n\r\n"},
		{port: "80", text: "CONNECT api.example.com:80 HTTP/1.1\r\nHost: api.example.com:80\r\n\r\n"},
		{port: "80", text: "not HTTP\r\n\r\n"},
	} {
		conn, err := program.DialContext(w.Context(), "tcp", p.Address()+":"+tt.port)
		w.Must(err)
		time.Sleep(tt.pause)
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
		if tt.text == "" {
			_ = tls.Client(conn, &tls.Config{ServerName: tt.serverName, InsecureSkipVerify: true}).Handshake()
		} else {
			_, _ = io.WriteString(conn, tt.text)
			_, _ = conn.Read(make([]byte, 1))
		}
		_ = conn.Close()
		if seen := p.strangers(exit.Address()); len(seen) > 0 {
			w.Errorf("after %+v, the partner has seen %v", tt, seen)
		}
	}
}

// tunnelWithoutSidecar asks the gateway for tunnels as a program with a certificate can. All destinations are servers of this test,
// in its own network namespaces.
func tunnelWithoutSidecar(w *world.World, p *partner, exit *world.Machine, envoy *world.Process) {
	const linkLocal = "169.254.77.7"
	inside := w.Machine("west", "inside")
	inside.ServeText(80, "inside")
	exit.Exec("ip", "address", "add", linkLocal+"/32", "dev", "lo").OK(w)
	for _, address := range []string{"127.0.0.1", linkLocal} {
		listener, err := exit.Listen("tcp", address+":80")
		w.Must(err)
		defer listener.Close()
		go greet(listener)
	}
	p.setNames("loopback.test. 5 A 127.0.0.1", "link.test. 5 A "+linkLocal, "inside.test. 5 A "+inside.Address(), "other.test. 5 A "+p.Address())
	w.Apply(externalService("private", "hosts: [loopback.test, link.test, inside.test], ports: [{port: 80, protocol: HTTP}], via: exit") +
		externalService("literal", "hosts: [literal.test], ports: [{port: 80, protocol: TCP}], via: exit, "+
			"networks: [127.0.0.1, "+linkLocal+", "+inside.Address()+"]"))
	certificates := map[string]string{"shop": inside.SVID("shop/tool"), "bank": inside.SVID("bank/tool")}
	expect := func(namespace string, want int, destinations ...string) {
		w.Helper()
		for _, destination := range destinations {
			w.Await(fmt.Sprint("status ", want, " for ", namespace, " to ", destination), func() error {
				if found, err := connect(w, inside, certificates[namespace], exit, destination); found != want {
					return fmt.Errorf("found %d, %v", found, err)
				}
				return nil
			})
		}
	}
	private := []string{"loopback.test:80", "link.test:80", "inside.test:80", "127.0.0.1:80", linkLocal + ":80", inside.Address() + ":80"}
	expect("shop", http.StatusServiceUnavailable, private...)
	expect("shop", http.StatusOK, "api.example.com:443", "a.files.example.com:443", p.Address()+":25")
	expect("shop", http.StatusForbidden, "api.example.com:81", "other.test:80", "files.example.com:443", p.Address()+":443", "mail.example.com:25")
	expect("bank", http.StatusForbidden, "api.example.com:443", p.Address()+":25")
	envoy.AwaitOutput("/ns/bank/sa/tool")

	w.Apply(p.gateway("namespaces: ['*'], allowedNetworks: [10.0.0.0/8, 127.0.0.1, "+linkLocal+"]", exit))
	expect("shop", http.StatusOK, private...)
	expect("bank", http.StatusForbidden, "api.example.com:443")
	w.Enforce(egressPolicy("allow: [{externalServices: [mail]}]"))
	expect("shop", http.StatusForbidden, "api.example.com:443")
	expect("shop", http.StatusOK, p.Address()+":25")
	w.Admin("west", "delete", "egresspolicy", "shop/outside")
	expect("shop", http.StatusOK, "api.example.com:443")
	w.Enforce("{apiVersion: federator.dev/v1alpha1, kind: FederationPolicy, metadata: {name: all}, spec: {egress: {defaultDeny: true}}}")
	expect("shop", http.StatusForbidden, "api.example.com:443", p.Address()+":25")
}

// connect returns the status with which the gateway answers a request for a tunnel.
func connect(w *world.World, from *world.Machine, dir string, exit *world.Machine, destination string) (int, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, svid.CertificateFile), filepath.Join(dir, svid.KeyFile))
	if err != nil {
		return 0, err
	}
	raw, err := from.DialContext(w.Context(), "tcp", fmt.Sprint(exit.Address(), ":", gateway.TunnelPort))
	if err != nil {
		return 0, err
	}
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(10 * time.Second))
	conn := tls.Client(raw, &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true})
	if _, err := fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\nfederator-egress-gateway: exit\r\n\r\n", destination); err != nil {
		return 0, err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect})
	if err != nil {
		return 0, err
	}
	return response.StatusCode, nil
}

// failoverLimit is how long after a power loss a new call may still fail, or wait.
const failoverLimit = 5 * time.Second

func TestAPartnerSeesOnlyTheListedAddressesThroughEveryLoss(t *testing.T) {
	suite.Full.Require(t)
	w := world.New(t, "west", "east", "north")
	p := newPartner(w, "north")
	// The delays come first, because a latency that grows later changes the order of regions only after five minutes.
	w.Must(w.Net.SetBoth("west", "east", wan.RTT(40*time.Millisecond)))
	w.Must(w.Net.SetBoth("west", "north", wan.RTT(150*time.Millisecond)))
	w.Must(w.Net.SetBoth("east", "north", wan.RTT(150*time.Millisecond)))
	w.Federate(west, world.Region{Name: "east"}, world.Region{Name: "north"})
	first, second, far := w.Machine("west", "first"), w.Machine("west", "second"), w.Machine("east", "far")
	farthest := w.Machine("north", "farthest")
	exits := []*world.Machine{first, second, far, farthest}
	w.Apply(p.gateway("namespaces: [shop]", exits...) + p.services("via: exit"))
	envoys := map[*world.Machine]*world.Process{}
	for _, m := range exits {
		envoys[m] = m.EgressGateway()
	}
	program := w.Machine("west", "caller").AsCaller("shop/frontend").Program("--mesh")
	p.awaitExit(program, first, second)
	calls := load.Start(t, 250*time.Millisecond, slices.Collect(maps.Values(p.calls(program, 20*time.Second)))...)
	restart := func(machines ...*world.Machine) {
		for _, m := range machines {
			m.PowerOn()
			envoys[m].Restart()
		}
		for _, m := range machines {
			calls.AwaitAnswers(1, m.Address())
		}
	}
	// lose cuts the power of some machines, and measures when the last call that it has affected ends.
	lose := func(what string, next *world.Machine, machines ...*world.Machine) {
		for _, m := range machines {
			m.PowerOff()
		}
		lost := time.Now() // an earlier call may have had its connection already
		w.Await("a call that began well after the loss", func() error {
			if len(calls.Outcomes().Since(lost.Add(2*failoverLimit))) == 0 {
				return errors.New("there is none yet")
			}
			return nil
		})
		var disturbed time.Duration
		var last load.Outcome
		for _, o := range calls.Outcomes().Since(lost) {
			if o.Err != nil || o.Answer != next.Address() || o.Ended.Sub(o.Began) > 2*time.Second {
				disturbed = o.Ended.Sub(lost)
				last = o
			}
		}
		t.Logf("after the loss of %s, the last failed or slow call ended at %s", what, disturbed.Round(10*time.Millisecond))
		if disturbed > failoverLimit+time.Second { // a call that connects at the limit needs a few more round trips
			t.Errorf("after the loss of %s, calls were disturbed for %s: %s", what, disturbed, last)
		}
	}

	lose("a gateway", second, first)
	second.PowerOff()
	p.awaitFailure(program)
	awaitProblem(w, "west", "egress-gateway-down", "error")
	if seen := p.strangers(first.Address(), second.Address()); len(seen) > 0 {
		t.Errorf("without failover, the partner has seen %v", seen)
	}
	restart(first, second)

	w.Apply(p.gateway("namespaces: [shop], failover: true", exits...))
	began := time.Now()
	w.Admin("west", "drill", "start", "--evacuate", "west", "--service", gateway.DefaultService, "--ramp", "2s", "--hold", "5m", "--return", "1s")
	p.awaitExit(program, far)
	w.Admin("west", "drill", "stop")
	p.awaitExit(program, first, second)
	if failed := calls.Outcomes().Since(began).Failures(); len(failed) > 0 {
		t.Errorf("during the drill, %d calls failed: %v", len(failed), failed[0])
	}

	lose("all gateways of the region", far, first, second)
	awaitProblem(w, "west", "egress-gateway-down", "warning")
	lose("the next region", farthest, far, w.Machine("east", "east-0"))
	restart(first, second)

	p.awaitExit(program, first, second)
	calls.AwaitMore(240) // HTTP connections through the other region end by their age
	listed := strings.Fields(w.Admin("west", "egress", "addresses"))
	w.Machine("west", "west-0").PowerOff()
	w.Machine("north", "north-0").PowerOff()
	lose("a gateway without replicas", second, first)
	lose("the region's last gateway without replicas", farthest, second)
	farthest.PowerOff()
	p.awaitFailure(program)
	calls.Stop()
	if seen := p.strangers(listed...); len(seen) > 0 || len(listed) != len(exits) {
		t.Errorf("the partner was given %v, and has also seen %v", listed, seen)
	}
}
