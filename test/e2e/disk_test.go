//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/smalldisk"
)

func TestAFullDiskIsNamedStopsNoLookupAndLosesNothing(t *testing.T) {
	f := newFleet(t)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	west := f.Place("west", "west-0")
	release, err := smalldisk.Make(west.Dir, 2)
	if errors.Is(err, smalldisk.ErrUnavailable) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.BeforeRemoval(func() { _ = release() })
	f.Run(append([]string{"init", "--trust-domain", fleet.TrustDomain}, west.Placing()...)...).OK(t)
	west.Start()
	west.Ready()
	f.AnswersAll(10*time.Second, f.Replicas(""), checkout, "west", endpoints...)
	apply(f, west, "shop/first", "west").OK(t)
	// The cache is written a moment after each change, and at a stop. The disk must not be full before that.
	west.Stop()
	west.Start()
	west.Ready()

	if err := smalldisk.Fill(west.Dir); err != nil {
		t.Fatal(err)
	}
	refused := false
	for i := 0; i < 20 && !refused; i++ {
		document := manyEndpoints(fmt.Sprintf("shop/large-%d", i), 400)
		refused = f.Pipe(document, "apply", "-f", "-", "--socket", west.Sock, "--timeout", "3s").Code != 0
	}
	if !refused {
		t.Error("expected a write to be refused while the disk is full")
	}
	await.Until(f, 20*time.Second, "check to name the full disk", func() error {
		problems, err := west.Problems()
		if err == nil && problems["disk"] == nil {
			err = errors.New("check does not list it")
		}
		return err
	})
	if err := west.Answers(fleet.ServiceName(checkout), endpoints[0].Address); err != nil {
		t.Error(err)
	}
	west.Kill()
	west.Start() // with no room for anything that is written at a start
	f.AnswersAll(10*time.Second, f.Replicas(""), checkout, "west", endpoints...)
	if err := smalldisk.Free(west.Dir); err != nil {
		t.Fatal(err)
	}
	await.Until(f, 20*time.Second, "writes to succeed again", func() error {
		if r := apply(f, west, "shop/last", "west"); r.Code != 0 {
			return errors.New(r.Err)
		}
		return nil
	})
	west.Kill()
	west.Start()
	west.Ready()
	await.Until(f, 10*time.Second, "what was acknowledged", func() error { return policiesAre(west, "shop/first", "shop/last") })
	f.AnswersAll(10*time.Second, f.Replicas(""), checkout, "west", endpoints...)
}

// manyEndpoints is a services file with one large service.
func manyEndpoints(service string, n int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "services:\n  - name: %s\n    ports: [{name: http, port: 80}]\n    endpoints:\n", service)
	for i := range n {
		fmt.Fprintf(&b, "      - {address: 10.0.%d.%d}\n", i/256, i%256)
	}
	return b.String()
}
