package verdict_test

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/federation/gossip/verdict"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the transcripts in testdata")

// A transcript is a list of commands, each followed by what it printed:
//
//	regions NAME...          begin to observe these regions at 0s
//	sibling on|off           whether a sibling gives evidence all the time
//	answers REGION on|off    whether a region answers
//	sends N                  heartbeats a second to each region (15)
//	synced REGION on|off     whether its replication stream has caught up
//	refuses REGION on|off    whether its endpoints refuse connections
//	pause D                  the observer's process is paused
//	run D                    time passes; verdicts are reached every 100 ms
//
// run prints every change of a verdict with its moment.
type script struct {
	now      time.Duration
	sibling  bool
	rate     int
	names    []string
	regions  map[string]*scripted
	states   []verdict.State
	isolated bool
}

type scripted struct {
	answers, synced bool
	refuses         bool
	window          verdict.Window
	evidence        time.Duration
}

// Each file in testdata is a failure scenario with its expected output; see [script]. Replaying its commands must reproduce the
// file.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := play(t, want)
			if *rewrite {
				if err := os.WriteFile(file, got, 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(want), string(got)); diff != "" {
				t.Errorf("the transcript differs (-rewrite accepts it):\n%s", diff)
			}
		})
	}
}

// play replays the commands of a transcript and returns it with new output.
func play(t *testing.T, transcript []byte) []byte {
	var out bytes.Buffer
	s := &script{rate: 15, regions: map[string]*scripted{}}
	lines := bufio.NewScanner(bytes.NewReader(transcript))
	for lines.Scan() {
		line := lines.Text()
		if strings.HasPrefix(line, "  ") {
			continue // old output
		}
		fmt.Fprintln(&out, line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if err := s.do(&out, strings.Fields(line)); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	return out.Bytes()
}

func (s *script) do(out *bytes.Buffer, args []string) error {
	on := args[len(args)-1] == "on"
	switch args[0] {
	case "regions":
		for _, name := range args[1:] {
			s.names = append(s.names, name)
			s.regions[name] = &scripted{answers: true, synced: true}
		}
		s.states = make([]verdict.State, len(s.names))
	case "sibling":
		s.sibling = on
	case "answers":
		s.regions[args[1]].answers = on
	case "refuses":
		s.regions[args[1]].refuses = on
	case "synced":
		s.regions[args[1]].synced = on
	case "sends":
		_, err := fmt.Sscan(args[1], &s.rate)
		return err
	case "pause", "run":
		d, err := time.ParseDuration(args[1])
		if err != nil {
			return err
		}
		if args[0] == "run" {
			s.run(out, s.now+d)
			return nil
		}
		s.now += d
	default:
		return fmt.Errorf("unknown command")
	}
	return nil
}

const step = 100 * time.Millisecond

func (s *script) run(out *bytes.Buffer, end time.Duration) {
	for s.now < end {
		before := int(s.now * time.Duration(s.rate) / time.Second)
		s.now += step
		for range int(s.now*time.Duration(s.rate)/time.Second) - before {
			s.heartbeat()
		}
		s.judge(out)
	}
}

func (s *script) heartbeat() {
	for _, name := range s.names {
		r := s.regions[name]
		r.window.Send(s.now)
		if r.answers {
			r.window.Answer(s.now)
			r.evidence = s.now
		}
	}
}

func (s *script) judge(out *bytes.Buffer) {
	rules := verdict.Standard()
	o := verdict.Observer{Now: s.now, Ran: step, Sibling: verdict.Never}
	if s.sibling {
		o.Sibling = s.now
	}
	links := make([]verdict.Link, len(s.names))
	for i, name := range s.names {
		r := s.regions[name]
		links[i] = verdict.Link{Evidence: r.evidence, Synced: r.synced, Sent: rules.SentSince(&r.window, s.now, r.evidence)}
		links[i].Refuses = r.refuses
		links[i].BackSent, links[i].BackAnswered = r.window.Sum(s.now, rules.Back)
	}
	before := slices.Clone(s.states)
	var isolated bool
	s.states, isolated = rules.Judge(o, links, s.states)
	for i, name := range s.names {
		if s.states[i].Silent != before[i].Silent {
			change := "back"
			if s.states[i].Silent {
				change = "silent"
			}
			fmt.Fprintf(out, "  %v %s %s\n", s.now, name, change)
		}
	}
	if isolated != s.isolated {
		s.isolated = isolated
		change := "no longer isolated"
		if isolated {
			change = "isolated"
		}
		fmt.Fprintf(out, "  %v %s\n", s.now, change)
	}
}
