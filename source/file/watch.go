package file

import (
	"log/slog"
	"path/filepath"

	"github.com/fsnotify/fsnotify"
)

// watch is the watched directory of a file. It may come, go and be replaced.
type watch struct {
	dir, name string
	pollOnly  bool
	watcher   *fsnotify.Watcher // nil where the system offers none
	// came is true if the file was created under its name and not written to afterwards. That means
	// it was renamed into place, and is complete.
	came bool
	// renamed is true if the latest event was the second half of a rename within the directory. previous is the event before it.
	renamed  bool
	previous fsnotify.Event
}

func newWatch(path string, pollOnly bool, log *slog.Logger) *watch {
	w := &watch{dir: filepath.Dir(path), name: filepath.Base(path), pollOnly: pollOnly}
	if err := w.start(); err != nil {
		log.Warn("file notifications are not available; checking the services file every 2 seconds", "error", err)
	}
	w.renew()
	return w
}

func (w *watch) start() (err error) {
	if w.watcher == nil && !w.pollOnly {
		w.watcher, err = fsnotify.NewWatcher()
	}
	return err
}

// renew watches the directory again if notifications were not available, or if the directory
// was missing or has been replaced. Adding a directory that is already watched changes nothing.
func (w *watch) renew() {
	if w.start() == nil && w.watcher != nil {
		_ = w.watcher.Add(w.dir) // it does not exist yet: polling goes on
	}
}

// note records an event in the directory, and reports whether it concerns the file.
func (w *watch) note(e fsnotify.Event) bool {
	w.renamed = e.Has(fsnotify.Create) && w.previous.Has(fsnotify.Rename) && w.previous.Name != e.Name
	w.previous = e
	if filepath.Base(e.Name) != w.name {
		return false
	}
	if e.Has(fsnotify.Create) {
		w.came = true
	}
	if e.Has(fsnotify.Write) {
		w.came = false
	}
	return true
}

func (w *watch) events() <-chan fsnotify.Event {
	if w.watcher == nil {
		return nil
	}
	return w.watcher.Events
}

func (w *watch) errors() <-chan error {
	if w.watcher == nil {
		return nil
	}
	return w.watcher.Errors
}

func (w *watch) close() {
	if w.watcher != nil {
		_ = w.watcher.Close()
	}
}
