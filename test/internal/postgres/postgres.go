// Package postgres plays the switches and the loss of a service with one writer, with real PostgreSQL and streaming replication. The
// suites machines and clusters each provide the servers and the writers.
package postgres

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// The service, its health check, and the regions.
const (
	Service = "shop/db"
	Check   = `test "$(psql -Atc 'select pg_is_in_recovery()')" = f`
	West    = "west"
	East    = "east"
)

// Environment is the start of each script. The caller sets PGHOST to a directory that the server's user may write, and REGION.
const Environment = `export PATH=$(echo /usr/lib/postgresql/*/bin):$PATH PGUSER=app PGDATABASE=postgres PGDATA=$PGHOST/data; `

const (
	start = `pg_ctl -sw start -l $PGHOST/log -o "-h '*' -k $PGHOST -c cluster_name=$REGION -c fsync=off -c jit=off"`
	// An acknowledged write prints its time twice, and the region that took it with its ID.
	insert = `insert into writes default values returning ms, ms, id;`
	create = `create table writes (id text default current_setting('cluster_name') || '/' || gen_random_uuid(),
		ms bigint default extract(epoch from clock_timestamp()) * 1000)`
)

// Writers has a script for each kind of client of the host in PGHOST. One connects for each write. The other keeps its connection
// until that fails, as a pool does. Neither repeats a write.
var Writers = map[string]string{
	"fresh": Environment + `while sleep 0.1; do PGCONNECT_TIMEOUT=2 psql -AtqF ' ' -c '` + insert + `' 2>/dev/null; done`,
	"pooled": Environment + `while sleep 0.1; do while echo '` + insert + `'; do sleep 0.05; done |
		psql -AtqF ' ' -v ON_ERROR_STOP=1 2>/dev/null; done`,
}

// Site is a federation with a place for a server in each region.
type Site struct {
	*testing.T
	// Shell returns the command line that runs a script, after [Environment], as the server's user in a region. It works on this machine.
	Shell func(region, script string) []string
	// Run runs such a command line in the server's own network.
	Run func(region string, argv []string) (string, error)
	// Address is that of a region's server.
	Address func(region string) string
	// Federator runs a command at a replica of a region, and returns its output.
	Federator func(region string, args ...string) (string, error)
	// Written returns the output of each writer, by its name. Those of a region begin with its name.
	Written func() map[string]string
	// Cut drops all packets between the regions, until Heal.
	Cut, Heal func() error
}

const patience = 2 * time.Minute

func (s Site) run(region, script string) string {
	s.Helper()
	out, err := s.Run(region, s.Shell(region, script))
	if err != nil {
		s.Fatalf("%s in %s: %v\n%s", script, region, err, out)
	}
	return out
}

// Create starts the primary in [West], and its standby.
func (s Site) Create() {
	s.run(West, `initdb --no-sync -A trust -U app >/dev/null
		printf 'host all all all trust\nhost replication all all trust\n' >>$PGDATA/pg_hba.conf
		`+start+` && psql -qc "`+create+`"`)
	s.rebuild(East, West)
}

// rebuild makes a region's server a new standby of another.
func (s Site) rebuild(region, of string) {
	s.run(region, `pg_ctl -s stop -m immediate 2>/dev/null; rm -rf $PGDATA
		pg_basebackup --no-sync -c fast -R -h `+s.Address(of)+` -D $PGDATA && `+start)
}

type write struct {
	at         time.Time
	region, id string
}

// acknowledged returns the writes of each writer.
func (s Site) acknowledged() map[string][]write {
	all := map[string][]write{}
	for name, output := range s.Written() {
		all[name] = nil
		for line := range strings.Lines(output) {
			var ms int64
			var id string
			if _, err := fmt.Sscan(line, &ms, &ms, &id); err == nil && strings.HasSuffix(line, "\n") {
				region, _, _ := strings.Cut(id, "/")
				all[name] = append(all[name], write{time.UnixMilli(ms), region, id})
			}
		}
	}
	return all
}

// awaitWrites waits until a region has taken a new write of each writer whose name has a prefix.
func (s Site) awaitWrites(region, prefix string) {
	s.Helper()
	since := time.Now()
	await.Until(s, patience, "writes in "+region, func() error {
		for name, writes := range s.acknowledged() {
			isNew := func(w write) bool { return w.region == region && w.at.After(since) }
			if strings.HasPrefix(name, prefix) && !slices.ContainsFunc(writes, isNew) {
				return fmt.Errorf("%s has none", name)
			}
		}
		return nil
	})
}

// awaitState waits until the output of "federator promote" in a region has some words.
func (s Site) awaitState(region, words string) {
	s.Helper()
	await.Until(s, patience, words, func() error {
		out, err := s.Federator(region, "promote", Service)
		if err != nil || !strings.Contains(strings.Join(strings.Fields(out), " "), words) {
			return fmt.Errorf("found %q, %v", out, err)
		}
		return nil
	})
}

// Play needs the policy, the servers and the writers. It switches there and back some times, and then loses the primary's region.
func (s Site) Play(rounds int) {
	s.awaitWrites(West, "")
	s.awaitState(East, "west serving 1 west east")
	for range rounds {
		// This command does not stop the old primary first, so only federator keeps writes from it.
		s.switchTo(East, West, `lsn=$(`+quote(s.Shell(West, `psql -Atc 'select pg_current_wal_lsn()'`))+`)
			until `+quote(s.Shell(East, `psql -Atc 'select pg_last_wal_replay_lsn()'`))+` | grep -qx $lsn; do sleep 0.05; done
			`+quote(s.Shell(East, "pg_ctl -sw promote")))
		s.switchTo(West, East, s.guideScript(East, West))
	}
	s.lose()
}

// guideScript returns the script of the manual, with the site's own way to the servers in place of SSH.
func (s Site) guideScript(from, to string) (script string) {
	for function, region := range map[string]string{"old": from, "new": to} {
		script += function + "() { " + quote(s.Shell(region, `eval "$0"`)) + `"$1"; }` + "\n"
	}
	_, steps, _ := strings.Cut(string(must.Get(os.ReadFile("../../docs/failover/primary.md"))), `db.$FEDERATOR_TO" "$1"; }`)
	steps, _, _ = strings.Cut(steps, "```")
	return script + steps
}

func quote(argv []string) (line string) {
	for _, word := range argv {
		line += "'" + strings.ReplaceAll(word, "'", `'\''`) + "' "
	}
	return line
}

// switchTo requires that the new primary has every acknowledged write, and logs for how long each writer had none.
func (s Site) switchTo(to, from, command string) {
	began := time.Now()
	out, err := s.Federator(to, "promote", Service, "--to", to, "-o", "json", "--", "sh", "-ec", command)
	var result struct {
		ClosedConnections bool
		Stopped, Command  string
	}
	if err != nil || json.Unmarshal([]byte(out), &result) != nil || !result.ClosedConnections {
		s.Fatalf("the switch to %s has failed, or closed no connections: %v\n%s", to, err, out)
	}
	s.awaitWrites(to, "")
	ownTime := must.Get(time.ParseDuration(result.Command))
	s.Logf("switch to %s: promote reports %s, of which the command took %s", to, result.Stopped, result.Command)
	acknowledged := s.acknowledged()
	stored := strings.Fields(s.run(to, `psql -Atc 'select id from writes'`))
	slices.Sort(stored)
	for name, writes := range acknowledged {
		var pause time.Duration
		for i, w := range writes {
			if _, found := slices.BinarySearch(stored, w.id); !found {
				s.Errorf("the write of %s at %s in %s is lost", name, w.at.Sub(began), w.region)
			}
			if i > 0 && w.at.After(began) && w.region != writes[i-1].region {
				pause = w.at.Sub(writes[i-1].at)
			}
		}
		s.Logf("switch to %s: federator added %.2f s for %s, which has %d writes", to, (pause - ownTime).Seconds(), name, len(writes))
	}
	s.rebuild(from, to)
	s.awaitState(from, fmt.Sprintf("%s %s 20", to, from)) // it takes writes, the other is its standby, and the year of the rehearsal
}

// lose cuts the primary's region off, where it keeps taking writes, and lets it return after a promotion.
func (s Site) lose() {
	must.OK(s, s.Cut())
	s.awaitState(East, "west failed")
	s.run(East, "pg_ctl -sw promote")
	s.awaitState(East, "east serving")
	s.awaitWrites(West, West)
	healed := time.Now()
	must.OK(s, s.Heal())
	s.awaitState(West, "east serving")
	heard := time.Now()
	s.awaitWrites(East, West)
	await.Until(s, patience, "the error", func() error {
		if out, _ := s.Federator(West, "check", "-o", "json"); !strings.Contains(out, "two-primaries") {
			return fmt.Errorf("found %s", out)
		}
		return nil
	})
	s.awaitWrites(East, West)
	var last int64
	must.Get(fmt.Sscan(s.run(West, `psql -Atc 'select max(ms) from writes'`), &last))
	s.Logf("after the return, the old primary took writes for %.2f s, and its region was seen to have the term after %.2f s",
		time.UnixMilli(last).Sub(healed).Seconds(), heard.Sub(healed).Seconds())
	const closing = 2 * time.Second // on a busy machine
	if time.UnixMilli(last).After(heard.Add(closing)) {
		s.Error("the old primary took writes after its region had heard the new term")
	}
}
