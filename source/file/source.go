package file

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source"
)

// The file is read when it has had no events for debounce, and at the latest maxDebounce after
// the first one. It is also checked every pollEvery, because notifications are lost on network
// file systems and when directories are replaced.
const (
	debounce    = 50 * time.Millisecond
	maxDebounce = 500 * time.Millisecond
	pollEvery   = 2 * time.Second
)

// A file that is written in place may be half-written whenever it is read. What it
// lacks counts as gone once it was not written to for finishedAfter, and what is wrong
// with it is told after doubtfulFor. One that came by a rename is whole at once.
const (
	finishedAfter = 5 * time.Second
	doubtfulFor   = time.Second
)

// Source is a watched services file. It implements [source.Source].
type Source struct {
	// PollOnly turns file notifications off, for tests in virtual time. Set it before Run.
	PollOnly bool

	path    string
	cluster string
	log     *slog.Logger
	now     func() time.Time
	again   chan struct{} // the file is to be read though nothing happened

	dog watchdog
	// unreadable means that the last read failed. The cause may pass without a change of the file.
	unreadable bool

	seen    stamp     // of the file as it was last read
	written time.Time // when it was last seen to be written to; zero if it is whole
	judged  judgement // of the content that was last read
	// said is whether judged was handed over, and unfinished whether as such.
	said, unfinished bool
	failing          string    // the error that was last reported, "" if none
	staleSince       time.Time // since when it fails, or has no services key

	// These fields belong to share.go.
	published func(catalog.ServiceName) *catalog.EndpointSet
	attempts  int
}

// New returns the services file at path as the source of a cluster. The file
// need not exist yet.
func New(path, cluster string, log *slog.Logger) *Source {
	return &Source{path: path, cluster: cluster, log: log.With("cluster", cluster), now: time.Now, again: make(chan struct{}, 1), dog: watchdog{hung: make(chan struct{}, 1)}}
}

var _ source.Source = (*Source)(nil)

// Reread has the file read again, even if it seems to be as it was: a copy may keep its
// size and time.
func (s *Source) Reread() {
	wait.Wake(s.again)
}

// Run implements [source.Source]. It watches the file's folder rather than the
// file, so that editors and tools which replace the file, or the symbolic link
// to it (as Kubernetes does with ConfigMaps), are noticed.
func (s *Source) Run(ctx context.Context, out func(source.Update)) error {
	s.supervise(ctx, out, s.follow)
	return nil
}

// follow reads the file whenever it may have changed, until ctx ends.
func (s *Source) follow(ctx context.Context, out func(source.Update)) {
	var watch *watch
	s.guard(func() { watch = newWatch(s.path, s.PollOnly, s.log) })
	defer watch.close()
	read, check := newAlarm(), newAlarm()
	defer read.Stop()
	defer check.Stop()
	read.within(0)
	poll := wait.NextPoll(ctx, pollEvery)
	var share, release <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-watch.events():
			switch concernsFile := watch.note(e); {
			case concernsFile && watch.renamed: // it is whole
				read.within(0)
			case concernsFile:
				read.debounce()
			default: // a symbolic link or a CA file may have changed
				check.within(debounce)
			}
		case <-watch.errors(): // events were lost
			read.debounce()
		case <-s.again:
			read.within(0)
		case <-poll:
			poll = wait.NextPoll(ctx, pollEvery)
			s.guard(watch.renew)
			if s.unreadable || s.changed() {
				read.within(debounce)
			}
		case <-check.C:
			check.ring(0)
			if s.changed() {
				read.within(debounce)
			}
		case <-read.C:
			again := s.read(watch.came, out)
			watch.came = false
			read.ring(again)
			if share == nil {
				share = s.nextShare()
			}
		case <-share:
			if s.share(out) {
				release = time.After(releaseAfter)
			}
			share = s.nextShare()
		case <-release:
			debug.FreeOSMemory() // parsing and publishing took several times the memory that is still needed
		}
	}
}

// alarm is a timer that a stream of events cannot postpone indefinitely.
type alarm struct {
	*time.Timer
	at    time.Time // zero if it is not set
	limit time.Time // how far debounce may postpone it; zero before the first event
}

func newAlarm() *alarm {
	a := &alarm{Timer: time.NewTimer(0)}
	a.Stop()
	return a
}

// ring sets an alarm that has rung; 0 means never.
func (a *alarm) ring(after time.Duration) {
	a.at, a.limit = time.Time{}, time.Time{}
	if after > 0 {
		a.within(after)
	}
}

// within makes the alarm ring after d, unless it is set to ring sooner.
func (a *alarm) within(d time.Duration) {
	if at := time.Now().Add(d); a.at.IsZero() || at.Before(a.at) {
		a.at = at
		a.Reset(d)
	}
}

// debounce makes the alarm ring when a burst of events has ended.
func (a *alarm) debounce() {
	if a.limit.IsZero() {
		a.limit = time.Now().Add(maxDebounce)
	}
	a.at = time.Time{}
	a.within(min(debounce, time.Until(a.limit)))
}

// stamp is what tells one state of a file from another without reading it.
type stamp struct {
	size    int64
	modTime time.Time
	info    os.FileInfo
	target  string // where symbolic links lead
}

// is reports whether two stamps are of one state.
func (s stamp) is(other stamp) bool {
	return s.info != nil && other.info != nil && s.size == other.size && s.modTime.Equal(other.modTime) && os.SameFile(s.info, other.info)
}

func (s *Source) changed() (changed bool) {
	s.guard(func() { changed = s.differs() })
	return changed
}

func (s *Source) differs() bool {
	info, err := os.Stat(s.path)
	if err != nil {
		return s.failing == ""
	}
	return !s.seen.is(stamp{size: info.Size(), modTime: info.ModTime(), info: info}) || s.judged.outdated(Beside(s.path))
}

// notice finds out whether the file may be half-written. came says that it came to its
// name whole.
func (s *Source) notice(next stamp, came bool) {
	old, now := s.seen, s.now()
	s.seen = next
	switch replaced := old.info == nil || !os.SameFile(old.info, next.info); {
	case old.is(next):
	case replaced && (came && next.size > 0 || old.target != "" && old.target != next.target):
		s.written = time.Time{}
	case old.info == nil && s.judged.empty() && next.modTime.Before(now): // the agent has just started
		s.written = next.modTime
	default:
		s.written = now
	}
}

// read takes the file as it is now and reports it, if that is news. It returns after
// which time to look again although nothing happens, 0 for never.
func (s *Source) read(came bool, out func(source.Update)) time.Duration {
	var data []byte
	var err error
	s.guard(func() { data, err = s.load(came) })
	if s.unreadable = err != nil; s.unreadable {
		s.judged = judgement{} // what comes back is news even if it is the same
		s.fail(err, out)
		return 0
	}
	beside := func(name string) (content []byte, err error) {
		s.guard(func() { content, err = Beside(s.path)(name) })
		return content, err
	}
	if digest := sha256.Sum256(data); s.judged.empty() || digest != s.judged.digest || s.judged.outdated(beside) {
		s.judged, s.said = judge(data, digest, s.cluster, beside), false
	}
	quiet := s.now().Sub(s.written)
	unfinished := quiet < finishedAfter
	switch {
	case s.said && (!s.unfinished || unfinished): // also while it is failing: the same mistakes were reported
	case s.judged.err != nil && quiet < doubtfulFor:
		return doubtfulFor - quiet
	case s.judged.err != nil:
		s.said, s.unfinished = true, false
		s.fail(fmt.Errorf("%s: %w", s.path, s.judged.err), out)
	default:
		s.said, s.unfinished = true, unfinished
		s.tell(out)
	}
	if s.unfinished {
		return finishedAfter - quiet
	}
	return 0
}

// tell hands over what the file says.
func (s *Source) tell(out func(source.Update)) {
	if s.failing != "" {
		s.log.Info("services file is readable again", "path", s.path)
		s.staleSince = time.Time{}
	}
	s.failing = ""
	u := s.judged.update(s.unfinished)
	if u.NoServices == "" {
		s.staleSince = time.Time{}
		out(u)
		return
	}
	u.NoServices = s.path + ": " + u.NoServices
	if s.staleSince.IsZero() {
		s.staleSince = s.now()
		s.log.Warn("services file has no services; those that it published stay", "path", s.path, "reason", u.NoServices)
	}
	u.StaleSince = s.staleSince
	out(u)
}

func (s *Source) fail(err error, out func(source.Update)) {
	if s.failing == err.Error() {
		return
	}
	if s.failing == "" {
		s.staleSince = s.now()
	}
	s.failing = err.Error()
	s.log.Warn("services file cannot be applied; its previous services stay published", "path", s.path, "error", err)
	out(source.Update{Err: err, StaleSince: s.staleSince})
}

// load reads the file, no more than its bound and nothing that could block.
func (s *Source) load(came bool) ([]byte, error) {
	info, err := os.Stat(s.path)
	if err != nil {
		s.seen = stamp{}
		return nil, fmt.Errorf("services file: %w; create it, or fix its permissions", err)
	}
	target, err := filepath.EvalSymlinks(s.path)
	if err != nil {
		return nil, fmt.Errorf("services file: %w", err)
	}
	s.notice(stamp{info.Size(), info.ModTime(), info, target}, came)
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("services file %s: expected a regular file, found %s", s.path, info.Mode().Type())
	}
	f, err := os.Open(s.path)
	if err != nil {
		return nil, fmt.Errorf("services file: %w", err)
	}
	data, err := io.ReadAll(io.LimitReader(f, MaxBytes+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("services file: %w", err)
	}
	return data, nil
}
