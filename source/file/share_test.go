package file

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// largeFile returns a file in which the very first endpoint has the address 10.255.0.first.
func largeFile(services, endpoints, first int) []byte {
	out := []byte("services:\n")
	for s := range services {
		out = fmt.Appendf(out, "- name: shop/s%05d\n  ports: [{port: 80}]\n  endpoints:\n", s)
		for n := s * endpoints; n < (s+1)*endpoints; n++ {
			address := fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255, n&255)
			if n == 0 {
				address = fmt.Sprintf("10.255.0.%d", first)
			}
			out = fmt.Appendf(out, "  - address: %s\n", address)
		}
	}
	return out
}

func TestALargeFileSharesThePublishedEndpoints(t *testing.T) {
	const services = shareAbove / 100
	path := filepath.Join(t.TempDir(), "services")
	write(t, path, largeFile(services, 100, 1))
	other, err := Parse(largeFile(services, 100, 2), "c") // its first service differs
	if err != nil {
		t.Fatal(err)
	}
	published := map[catalog.ServiceName]*catalog.EndpointSet{}
	s := New(path, "c", slog.New(slog.DiscardHandler))
	s.ShareWith(func(name catalog.ServiceName) *catalog.EndpointSet { return published[name] })
	var last source.Update
	out := func(u source.Update) { last = u }
	s.read(true, out)
	s.share(out) // nothing is published yet
	for i := range other.Sets {
		published[other.Sets[i].Service] = &other.Sets[i]
	}
	s.share(out)
	expect := func(firstID string) {
		t.Helper()
		if got := last.Sets[0].Endpoints[0].ID; got != firstID {
			t.Errorf("the first endpoint is %s, want %s", got, firstID)
		}
		for i := 1; i < services; i++ {
			if &last.Sets[i].Endpoints[0] != &other.Sets[i].Endpoints[0] {
				t.Fatalf("service %d has its own copy of the endpoints", i)
			}
		}
	}
	expect("10.255.0.1")

	replace(t, path, largeFile(services, 100, 3))
	s.read(true, out)
	if s.nextShare() == nil || !s.share(out) {
		t.Fatal("the endpoints are not shared after an edit")
	}
	expect("10.255.0.3")
	if s.nextShare() != nil {
		t.Error("shared endpoints are shared again")
	}
}

func TestSharingGivesUpOnAFileThatIsNeverPublished(t *testing.T) {
	path := filepath.Join(t.TempDir(), "services")
	write(t, path, largeFile(1, shareAbove, 1))
	s := New(path, "c", slog.New(slog.DiscardHandler))
	s.ShareWith(func(catalog.ServiceName) *catalog.EndpointSet { return nil })
	s.read(true, func(source.Update) {})
	attempts := 0
	for ; s.nextShare() != nil && attempts <= shareAttempts; attempts++ {
		s.share(func(source.Update) {})
	}
	if attempts != shareAttempts {
		t.Errorf("got %d attempts, want %d", attempts, shareAttempts)
	}
}
