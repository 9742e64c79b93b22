//go:build e2e

package machines

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/federator/federator/test/internal/postgres"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

var switches = flag.Int("switches", 1, "how often TestPostgres switches there and back")

// The table in docs/reference/measurements.md has the figures that this test logs.
func TestPostgresHasOneWriter(t *testing.T) {
	suite.Full.Require(t)
	const nobody = 65534
	regions := []string{postgres.West, postgres.East}
	w := newSite(world.New(t, regions...))
	homes := map[string]string{}
	writers := map[string]*world.Process{}
	outcome := func(r fleet.Result) (string, error) { return r.Out, r.Failure() }
	db := postgres.Site{
		T: t,
		Shell: func(region, script string) []string {
			return []string{"setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups", "env", "-C", homes[region],
				"PGHOST=" + homes[region], "REGION=" + region, "sh", "-c", postgres.Environment + script}
		},
		Run: func(region string, argv []string) (string, error) {
			return outcome(w.Machine(region, "db").Exec(argv...))
		},
		Address: func(region string) string { return w.Machine(region, "db").Address() },
		Federator: func(region string, args ...string) (string, error) {
			return outcome(w.Run(append([]string{"--socket", w.Replica(region).Sock}, args...)...))
		},
		Written: func() map[string]string {
			written := map[string]string{}
			for name, p := range writers {
				written[name] = string(must.Get(os.ReadFile(p.Log)))
			}
			return written
		},
		Cut:  func() error { return w.Net.Isolate(postgres.West) },
		Heal: w.Net.Heal,
	}
	for _, region := range regions {
		r := w.Place(region, region+"-0")
		r.DNS = strings.Replace(r.DNS, ":8600", ":53", 1) // the clients' resolv.conf cannot name a port
		if region == postgres.West {
			r.Init()
		} else {
			w.Must(r.Enter(w.Replica(postgres.West)))
		}
		homes[region] = must.Get(os.MkdirTemp("/tmp", "postgres")) // the world's directory is private
		w.Must(os.Chown(homes[region], nobody, nobody))
		t.Cleanup(func() {
			stop := db.Shell(region, "pg_ctl -s stop -m immediate")
			_ = exec.Command(stop[0], stop[1:]...).Run() // it may have stopped already
			w.Must(os.RemoveAll(homes[region]))
		})
	}
	db.Create()
	for _, region := range regions {
		server := w.Machine(region, "db").As(postgres.Service)
		args := server.RunArgs("--service", postgres.Service, "--port", "postgres=5432", "--check-interval", "250ms", "--check-timeout", "2s",
			"--check", "command:"+world.Quote(db.Shell(region, postgres.Check)...))
		args[slices.Index(args, "run")] = "register"
		server.Launch("register", server.Command(args...))
	}
	w.Apply(`{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {namespace: shop, name: db}, spec: {singleWriter: true}}`)
	for _, region := range regions {
		m := w.NewMachine(region)
		resolver, _, _ := strings.Cut(w.Replica(region).DNS, ":")
		m.Setup = "mount --bind " + w.File("resolv.conf", "nameserver "+resolver+"\n") + " /etc/resolv.conf"
		for kind, script := range postgres.Writers {
			writers[region+"-"+kind] = m.Launch(kind, m.Command("env", "PGHOST="+fleet.ServiceName(postgres.Service), "sh", "-c", script))
		}
	}
	db.Play(*switches)
}
