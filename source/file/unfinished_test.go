package file

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/source"
)

// bench is a services file that is read when the test says so, at a time that the test
// decides.
type bench struct {
	*Source
	t     *testing.T
	clock time.Time
	again time.Duration
}

func newBench(t *testing.T) *bench {
	b := &bench{t: t, clock: time.Now()}
	b.Source = New(filepath.Join(t.TempDir(), "services.yaml"), "west-1", slog.New(slog.DiscardHandler))
	b.now = func() time.Time { return b.clock }
	return b
}

// look reads the file a while later and says what the source hands over: the services,
// the networks, and how sure it is.
func (b *bench) look(later time.Duration, renamed bool) string {
	b.t.Helper()
	b.clock = b.clock.Add(later)
	said := "-"
	b.again = b.read(renamed, func(u source.Update) {
		if said != "-" {
			b.t.Error("one look reported two updates")
		}
		said = summary(u)
	})
	return said
}

func summary(u source.Update) string {
	var out []string
	for _, s := range u.Sets {
		out = append(out, fmt.Sprintf("%s:%d", s.Service.Name, len(s.Endpoints)))
	}
	for _, p := range u.Prefixes {
		out = append(out, p.Prefix.String())
	}
	switch {
	case u.Err != nil:
		out = append(out, "ERROR")
	case u.NoServices != "":
		out = append(out, "SILENT")
	case u.Unfinished:
		out = append(out, "...")
	}
	if (u.Err != nil || u.NoServices != "") == u.StaleSince.IsZero() {
		out = append(out, "with a wrong StaleSince")
	}
	return strings.Join(out, " ")
}

const (
	clientsPart = "clients:\n- prefix: 10.1.0.0/16\n"
	onePart     = "- name: shop/one\n  ports: [{port: 80}]\n  endpoints:\n  - address: 10.0.0.1\n"
	twoPart     = "- name: shop/two\n  ports: [{port: 80}]\n  endpoints:\n  - address: 10.0.0.2\n"
	both        = clientsPart + "services:\n" + onePart + twoPart
)

func TestWhatAFileLacksCountsOnceItIsFinished(t *testing.T) {
	type step struct {
		text    string // what the file has; "=" leaves it alone
		renamed bool
		later   time.Duration
		want    string
	}
	const soon = 100 * time.Millisecond
	for name, steps := range map[string][]step{
		"service after service": {
			{"", false, soon, "-"}, {clientsPart, false, soon, "10.1.0.0/16 ..."}, {clientsPart + "services:\n", false, soon, "-"},
			{clientsPart + "services:\n" + onePart, false, 4 * time.Second, "one:1 10.1.0.0/16 ..."},
			{both, false, 4 * time.Second, "one:1 two:1 10.1.0.0/16 ..."},
			{"=", false, 4 * time.Second, "-"}, // beside it, something else changes
			{"=", false, time.Second, "one:1 two:1 10.1.0.0/16"},
			{"=", false, time.Hour, "-"},
		},
		"a service is taken out in place": {
			{"services:\n" + onePart, false, soon, "one:1 ..."}, {"=", false, finishedAfter, "one:1"},
		},
		"a rename brings a whole file": {{"services:\n" + twoPart, true, soon, "two:1"}, {"=", false, time.Hour, "-"}},
		"the last address may be cut short": {
			{strings.TrimSuffix(both, "\n"), false, soon, "one:1 10.1.0.0/16 ..."}, {"=", false, finishedAfter, "one:1 two:1 10.1.0.0/16"},
		},
		"the last network may be cut short": {
			{"services:\n" + onePart + "clients:\n- prefix: 10.1.0.0/1", false, soon, "-"}, // no such network
			{"services:\n" + onePart + "clients:\n- prefix: 10.0.0.0/8", false, soon, "one:1 ..."}, {"=", false, finishedAfter, "one:1 10.0.0.0/8"},
		},
		"a mistake is told when it stays": {
			{"services:\n- name: shop/one\n", false, soon, "-"}, {"=", false, soon, "-"}, {"=", false, doubtfulFor, "ERROR"}, {"=", false, time.Hour, "-"},
			{both, false, soon, "one:1 two:1 10.1.0.0/16 ..."},
		},
		"a mistake in a whole file is told at once": {{"services: 7", true, soon, "ERROR"}},
		"clients alone":                   {{clientsPart, true, soon, "10.1.0.0/16 SILENT"}, {both, true, soon, "one:1 two:1 10.1.0.0/16"}},
		"clients alone, written in place": {{clientsPart, false, soon, "10.1.0.0/16 ..."}, {"=", false, finishedAfter, "10.1.0.0/16 SILENT"}},
		"an empty list":                   {{"services: []", true, soon, ""}},
		"an empty list, written in place": {{"services: []\n", false, soon, "..."}, {"=", false, finishedAfter, ""}},
		"a blank line":                    {{"\n", false, soon, "-"}, {"=", false, doubtfulFor, "ERROR"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			replace(t, b.path, []byte(both))
			if got := b.look(0, true); got != "one:1 two:1 10.1.0.0/16" {
				t.Fatalf("at first the source says %q", got)
			}
			for i, s := range steps {
				switch {
				case s.renamed:
					replace(t, b.path, []byte(s.text))
				case s.text != "=":
					write(t, b.path, []byte(s.text))
				}
				if got := b.look(s.later, s.renamed); got != s.want {
					t.Fatalf("step %d: the source says %q, expected %q", i, got, s.want)
				}
			}
		})
	}
}

// An agent that starts beside a script that is writing knows nothing of what the file
// had before.
func TestAnAgentThatStartsTakesAnOldFileForWholeAndANewOneNot(t *testing.T) {
	for age, want := range map[time.Duration]string{0: "one:1 two:1 10.1.0.0/16 ...", finishedAfter: "one:1 two:1 10.1.0.0/16"} {
		b := newBench(t)
		write(t, b.path, []byte(both))
		if err := os.Chtimes(b.path, time.Time{}, b.clock.Add(-age)); err != nil {
			t.Fatal(err)
		}
		if got := b.look(0, false); got != want {
			t.Errorf("a file of %s: the source says %q, expected %q", age, got, want)
		}
		if again := b.again; (again > 0) != (age == 0) || again > finishedAfter {
			t.Errorf("a file of %s is looked at again after %s", age, again)
		}
	}
}

// Whatever else is written in the folder, without a pause, the file is read and comes to
// its end.
func TestABusyFolderHoldsNothingUp(t *testing.T) {
	path := filepath.Join(t.TempDir(), "services.yaml")
	write(t, path, []byte(both))
	next := run(t, path)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
				_ = os.WriteFile(filepath.Join(filepath.Dir(path), "busy.log"), []byte("busy"), 0o600)
			}
		}
	}()
	defer func() { close(stop); <-stopped }()
	for _, want := range []string{"one:1 two:1 10.1.0.0/16 ...", "one:1 two:1 10.1.0.0/16"} {
		if got := summary(next()); got != want {
			t.Fatalf("the source says %q, expected %q", got, want)
		}
	}
	replace(t, path, []byte("services:\n"+onePart))
	if got := summary(next()); got != "one:1" {
		t.Errorf("after a rename the source says %q, expected what is gone to be gone", got)
	}
}
