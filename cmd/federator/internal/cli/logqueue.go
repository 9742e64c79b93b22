package cli

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	maxQueuedBytes = 1 << 20
	// stallTimeout is how long Flush waits for a destination that accepts nothing.
	stallTimeout = 2 * time.Second
	// flushTimeout is how long Flush waits in total.
	flushTimeout = 10 * time.Second
)

// logQueue is an [io.Writer] that never blocks. Standard error blocks when it is a full pipe, a paused terminal or a file on
// a hung disk, which would stall every goroutine that logs. Each call of Write is one line. Lines reach the destination
// whole and in order. When the queue is full the oldest lines are dropped, so that the last lines before an exit are kept.
//
// A goroutine runs only while lines are queued, so a logQueue needs no Close.
type logQueue struct {
	out      io.Writer
	progress chan struct{} // signaled after each write to out

	mu         sync.Mutex
	lines      [][]byte
	size       int           // the bytes in lines
	drained    chan struct{} // closed when the goroutine ends; nil while none runs
	dropped    uint64
	unreported uint64 // the lines dropped since the last call of onRecovery
	onRecovery func(dropped uint64)
}

func newLogQueue(out io.Writer) *logQueue {
	return &logQueue{out: out, progress: make(chan struct{}, 1)}
}

// OnRecovery sets a function that is called when the destination has caught up after lines were
// dropped. It gets the number of lines dropped since its last call, and may write to w.
func (w *logQueue) OnRecovery(report func(dropped uint64)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onRecovery = report
}

// Write queues a copy of line. It always succeeds.
func (w *logQueue) Write(line []byte) (int, error) {
	if len(line) == 0 {
		return 0, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.lines) > 0 && w.size+len(line) > maxQueuedBytes {
		w.pop()
		w.countDrop()
	}
	w.lines = append(w.lines, bytes.Clone(line))
	w.size += len(line)
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
	return len(line), nil
}

// Dropped returns the number of lines that did not fit in the queue or that the destination rejected with an error.
func (w *logQueue) Dropped() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dropped
}

// Flush waits until the queued lines are written. Call it before the process exits. It gives up
// when the destination accepts nothing for two seconds, and after ten seconds in any case.
func (w *logQueue) Flush() {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	deadline := time.After(flushTimeout)
	for {
		select {
		case <-w.progress:
		case <-drained:
			return
		case <-time.After(stallTimeout):
			return
		case <-deadline:
			return
		}
	}
}

func (w *logQueue) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.lines) > 0 {
		line := w.pop()
		w.mu.Unlock()
		_, err := w.out.Write(line)
		wait.Wake(w.progress)
		w.mu.Lock()
		switch {
		case err != nil:
			w.countDrop()
		case len(w.lines) == 0 && w.unreported > 0 && w.onRecovery != nil:
			report, dropped := w.onRecovery, w.unreported
			w.unreported = 0
			w.mu.Unlock()
			report(dropped)
			w.mu.Lock()
		}
	}
	close(w.drained)
	w.drained = nil
}

// pop removes the oldest line. The caller holds w.mu.
func (w *logQueue) pop() []byte {
	line := w.lines[0]
	w.lines[0] = nil // lets the line be garbage collected
	w.lines = w.lines[1:]
	w.size -= len(line)
	return line
}

func (w *logQueue) countDrop() {
	w.dropped++
	w.unreported++
}
