package file

import (
	"log/slog"
	"path/filepath"
	"runtime/debug"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

func TestALargeFileSharesThePublishedEndpoints(t *testing.T) {
	const services = shareAbove / 100
	path := filepath.Join(t.TempDir(), "services")
	write(t, path, largeFile("yaml", services, 100, 1))
	other, err := Parse(largeFile("yaml", services, 100, 2), "c") // its first service differs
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

	replace(t, path, largeFile("yaml", services, 100, 3))
	s.read(true, out)
	expect("10.255.0.3")
	if s.nextShare() != nil {
		t.Error("a small edit is shared too")
	}
}

func TestEditsInQuickSuccessionAreReadIntoOneBuffer(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection takes the buffer away
	path := filepath.Join(t.TempDir(), "services")
	s := New(path, "c", slog.New(slog.DiscardHandler))
	var first *byte
	for _, content := range []string{"services: [] # the longer text\n", "services: []\n"} {
		replace(t, path, []byte(content))
		data, err := s.load(true)
		if err != nil || string(data) != content {
			t.Fatalf("got %q and the error %v, want %q", data, err, content)
		}
		if first == nil {
			first = &data[0]
		}
		if &data[0] != first {
			t.Error("the second read has allocated a buffer")
		}
	}
}

func TestSharingGivesUpOnAFileThatIsNeverPublished(t *testing.T) {
	path := filepath.Join(t.TempDir(), "services")
	write(t, path, largeFile("yaml", 1, shareAbove, 1))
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
