package demo

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/miekg/dns"
)

// The demo's DNS clients must query a running replica for both services repeatedly. A local DNS server plays the replica.
func TestDemoClientsAskForEveryServiceAllTheTime(t *testing.T) {
	asked := make(chan string, 100)
	listening := make(chan struct{})
	server := &dns.Server{Addr: "127.0.0.1:0", Net: "udp", NotifyStartedFunc: func() { close(listening) },
		Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
			select {
			case asked <- question.Question[0].Name:
			default:
			}
			_ = w.WriteMsg(new(dns.Msg).SetReply(question))
		})}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServe() }()
	<-listening
	defer func() {
		if err := server.Shutdown(); err != nil {
			t.Error(err)
		}
		<-served
	}()
	l := &Lab{
		Plan:    &Plan{Zone: Zone, Replicas: []*Replica{{Name: "us-west-0", DNS: server.PacketConn.LocalAddr().String()}}},
		starter: child.NewStarter(),
	}
	defer l.starter.Close()
	// The clients query only replicas whose process runs, so "sleep" plays the agent's process.
	agent, err := l.startProcess("us-west-0", filepath.Join(t.TempDir(), "log"), exec.Command("sleep", "1000"))
	if err != nil {
		t.Fatal(err)
	}
	defer agent.Kill()
	l.processes = map[string]*process{"us-west-0": agent}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.runDNSClients(ctx)
	}()
	count := map[string]int{} // queries by name
	for count["checkout.shop.svc."+Zone+"."] < 3 || count["catalog.shop.svc."+Zone+"."] < 3 {
		select {
		case name := <-asked:
			count[name]++
		case <-time.After(time.Minute):
			t.Fatalf("expected both services to be asked for again and again, found %v", count)
		}
	}
	cancel()
	<-ended
}

func TestCommandsAreRecordedAndPrintedOnlyIfVerbose(t *testing.T) {
	for _, verbose := range []bool{false, true} {
		want := ""
		if verbose {
			want = "$ federator status\n"
		}
		var out bytes.Buffer
		l := &Lab{dir: t.TempDir(), out: &out, verbose: verbose}
		if err := l.recordCommand("federator %s", "status"); err != nil {
			t.Fatal(err)
		}
		if b, err := os.ReadFile(filepath.Join(l.dir, "commands.txt")); err != nil || string(b) != "federator status\n" {
			t.Errorf("verbose %v: commands.txt has %q (%v), want the command", verbose, b, err)
		}
		if out.String() != want {
			t.Errorf("verbose %v: printed %q, want %q", verbose, out.String(), want)
		}
	}
}

// The error of a failed command quotes the redacted command line, and not the real arguments. "false" replaces the federator
// binary.
func TestCommandErrorOmitsToken(t *testing.T) {
	fails, err := exec.LookPath("false")
	if err != nil {
		t.Skip("no program that fails")
	}
	l := &Lab{dir: t.TempDir(), out: &bytes.Buffer{}, binary: fails, starter: child.NewStarter()}
	defer l.starter.Close()
	_, err = l.run(t.Context(), "federator join $TOKEN", "join", "very-secret")
	if err == nil || !strings.Contains(err.Error(), "federator join $TOKEN") || strings.Contains(err.Error(), "very-secret") {
		t.Errorf("expected the command without its token, found %v", err)
	}
}
