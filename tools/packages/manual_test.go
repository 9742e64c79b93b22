package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestEveryCommandGetsAPageWithItsHelpAsLiteralText(t *testing.T) {
	help := map[string]string{
		"help --all":       "Does things.\n\nUsage:\n  federator [command]\n\nIdentity:\n  ca     Manage the CA\n  help   Help about any command\n\nFlags:\n  -h, --help   Show help\n",
		"ca --help":        "Usage:\n  federator ca [command]\n\nExamples:\n  federator ca status\n\nAvailable Commands:\n  status   Show the CA\n",
		"ca status --help": ".so /etc/passwd\n'quoted' \\n\n\nUsage:\n  federator ca status --watch\n",
	}
	pages := files{}
	err := addManual(pages, func(args ...string) ([]byte, error) { return []byte(help[strings.Join(args, " ")]), nil }, "1.0.0", nil)
	want := []string{"share/man/man1/federator-ca-status.1.gz", "share/man/man1/federator-ca.1.gz", "share/man/man1/federator.1.gz"}
	if got := slices.Sorted(maps.Keys(pages)); err != nil || !slices.Equal(got, want) {
		t.Fatalf("got pages %v and error %v, want %v", got, err, want)
	}
	reader, err := gzip.NewReader(bytes.NewReader(pages[want[0]]))
	if err != nil {
		t.Fatal(err)
	}
	page, _ := io.ReadAll(reader)
	for _, line := range []string{`federator-ca-status \- \&Show the CA`, `\&.so /etc/passwd`, `\&\(aqquoted\(aq \en`, ".SH USAGE", `\&federator ca status \-\-watch`, ".BR federator-ca (1)"} {
		if !strings.Contains(string(page), "\n"+line+"\n") {
			t.Errorf("the page lacks the line %s:\n%s", line, page)
		}
	}
}
