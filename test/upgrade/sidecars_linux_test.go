//go:build e2e

package upgrade

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"testing"

	harness "github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// The west has a replica of this build, and the east one of the latest release. Each has a sidecar of either build, which
// serves and calls. Every sidecar gets its listeners and clusters from its replica, and its capture rules from its own build.
func TestSidecarsOfTheLatestReleaseAndOfThisBuildCallEachOther(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	binaries := map[string]string{"old": buildRelease(t, released), "new": fleet.Program(t)}
	w := harness.New(t, "west", "east")
	w.Outside("west")
	w.Use(binaries["old"])
	w.Federate(harness.Region{Name: "west"}, harness.Region{Name: "east"})
	replace(w.Fleet, w.Replica("west"), binaries["new"])

	const port = 8080
	programs := map[string]*harness.Program{}
	for _, region := range []string{"west", "east"} {
		for build, binary := range binaries {
			name := region + "-" + build
			w.Use(binary)
			flags := []string{"--mesh", "--service", "shop/" + name, "--port", fmt.Sprint("http=", port), "--check", "none"}
			programs[name] = w.Machine(region, name).As("shop/" + name).Program(flags...)
			listener, err := programs[name].Listen("tcp", fmt.Sprint(":", port))
			w.Must(err)
			server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "secret of ", name) })}
			t.Cleanup(func() { _ = server.Close() })
			go server.Serve(listener)
		}
	}
	callEachOther := func() {
		capture := w.Capture("secret of")
		for _, caller := range programs {
			for name := range programs {
				w.AwaitAnswer(caller.Get(harness.URL("shop/"+name, port)), "secret of "+name)
			}
		}
		if flows := capture.Plaintext(); len(flows) > 0 {
			t.Errorf("an answer was readable from %v", flows)
		}
	}
	w.Step("on permissive ports", callEachOther)
	for name, server := range programs {
		w.Admin(server.Machine.Region(), "mtls", "require", "shop/"+name, "--force")
		w.Await(name+" to refuse plaintext", func() error {
			if _, err := w.Outside("west").Get(server.Machine.URL(port))(t.Context()); err == nil {
				return errors.New("it answers")
			}
			return nil
		})
	}
	w.Step("on strict ports", callEachOther)
	for name, caller := range programs {
		w.Await("the latencies of the calls of "+name, func() error {
			top := w.Admin(caller.Machine.Region(), "top", "--caller", "shop/"+name, "--once", "--window", "5m")
			if !regexp.MustCompile(`\d(ms|µs)`).MatchString(top) {
				return fmt.Errorf("found\n%s", top)
			}
			return nil
		})
	}
}
