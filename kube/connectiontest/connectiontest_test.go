package connectiontest

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/federator/federator/identity"
)

// serving returns the address of a server that answers with the word.
func serving(t *testing.T, word string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var server sync.WaitGroup
	server.Go(func() { Serve(t.Context(), l, word) })
	t.Cleanup(server.Wait)
	return l.Addr().String()
}

func TestOnlyTheIntendedPodPasses(t *testing.T) {
	intended, stranger := serving(t, "secret"), serving(t, "HTTP/1.1 400")
	if err := Word("secret")(t.Context(), intended); err != nil {
		t.Error(err)
	}
	if err := Word("secret")(t.Context(), stranger); !errors.Is(err, errStranger) {
		t.Errorf("got %v, want %v", err, errStranger)
	}
	if err := Replica("us-west", identity.Pins{TrustDomain: "acme.example"})(t.Context(), stranger); err == nil {
		t.Error("a server without a certificate passed as a replica")
	}
	if err := Try(t.Context(), Word("secret"), []string{stranger, intended}); err != nil {
		t.Errorf("the second address was not tried: %v", err)
	}
}

func TestTryReportsTheAddressAndTheCause(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	attempts := 0
	err := Try(ctx, func(context.Context, string) error {
		if attempts++; attempts == 2 {
			cancel()
		}
		return errStranger
	}, []string{"10.0.0.1:7443"})
	if !errors.Is(err, errStranger) || !strings.HasPrefix(err.Error(), "10.0.0.1:7443: ") {
		t.Errorf("got %v, want the error of the attempt that was not cut short", err)
	}
}
