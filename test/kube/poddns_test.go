//go:build e2e && linux

package kube_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/test/support/must"
)

// The services of this test have the port 80, and their endpoints listen only at 8080.
func TestAPodGetsTheClustersetIPOrNoAddress(t *testing.T) {
	s := startTestbed(t, map[string]int{"us-west": 1}, "us-west")
	r, cluster := s.Replicas("us-west")[0], s.world.Cluster("us-west")
	neverGets := func(name, endpoint string) []string {
		t.Helper()
		got, _ := answer(r, westward, name, dns.TypeA) // no answer at all is right too
		if slices.Contains(got, "A "+endpoint) {
			t.Fatalf("a pod got %v for %s, where port 80 is closed", got, name)
		}
		return got
	}
	s.export("us-west", "checkout", "10.0.0.1")
	ip := s.imported("us-west", "checkout", "us-west-1")
	s.answers(r, westward, checkout, dns.TypeA, "A "+ip)

	// The replica restarts while the API server is down.
	must.OK(t, cluster.StopAPIServer())
	r.Stop()
	r.Start("--config", s.config["us-west"])
	s.Until(late, "the replica to be ready", func() error {
		neverGets(checkout, "10.0.0.1")
		return r.IsReady()
	})
	neverGets(checkout, "10.0.0.1")
	must.OK(t, cluster.StartAPIServer(t.Context()))
	s.Until(late, "the clusterset IP", func() error {
		if got := neverGets(checkout, "10.0.0.1"); !slices.Equal(got, []string{"A " + ip}) {
			return fmt.Errorf("found %v", got)
		}
		return nil
	})

	// The cluster lacks the namespace of a service.
	const ledger = "ledger.bank.svc.clusterset.local."
	services := "services: [{name: bank/ledger, ports: [{name: http, port: 80}], endpoints: [{address: 10.0.0.2, ports: {http: 8080}}]}]"
	r.CLI("apply", s.Write("bank.yaml", services)).OK(t)
	s.Until(late, "check to name the namespace", func() error {
		neverGets(ledger, "10.0.0.2")
		problems, err := r.Problems()
		if err == nil && !strings.Contains(problems["no-clusterset-ip"].GetAction(), "kubectl create namespace bank") {
			err = fmt.Errorf("found %v", problems)
		}
		return err
	})
	bank := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "bank"}}
	must.Get(cluster.Clients.Core.CoreV1().Namespaces().Create(t.Context(), bank, metav1.CreateOptions{}))
	s.Until(late, "an answer, and the end of the problem", func() error {
		got := neverGets(ledger, "10.0.0.2")
		problems, err := r.Problems()
		if err == nil && (len(got) == 0 || problems["no-clusterset-ip"] != nil) {
			err = fmt.Errorf("found %v and %v", got, problems)
		}
		return err
	})
}
