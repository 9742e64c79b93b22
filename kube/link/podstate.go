package link

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"
)

// logEntry is a line of a replica's log, which is JSON and has no secrets.
type logEntry struct {
	Level   string `json:"level"`
	Message string `json:"msg"`
	For     string `json:"for"`
	Error   string `json:"error"`
}

// warns reports whether the line is a warning or an error. Lines about problems do not count, because they describe the
// federation and not this pod.
func (e *logEntry) warns() bool {
	return (e.Level == "WARN" || e.Level == "ERROR") && !strings.HasPrefix(e.Message, "problem ")
}

// normalAtStart reports whether a healthy region of release 0.5 logs this warning while it forms. Its Raft warns of
// every election and of every replica that has yet to catch up.
func (e *logEntry) normalAtStart() bool {
	return strings.HasPrefix(e.Message, "raft: ") || strings.HasPrefix(e.Message, "two replicas are one voter")
}

// startupGrace is the age below which no warning of a pod is shown as progress.
const startupGrace = 30 * time.Second

// readLog finds out from the log of an unready pod what the pod is waiting for, or why it failed.
func (p *Pod) readLog(log []byte, age time.Duration) {
	p.Says = lastStatus(log)
	p.warning = lastMatch(log, (*logEntry).warns)
	if age < startupGrace {
		p.Says = lastMatch(log, func(*logEntry) bool { return false })
	}
}

// lastStatus returns the latest log message about what a replica is waiting for or failed at.
func lastStatus(log []byte) string {
	return lastMatch(log, func(e *logEntry) bool { return e.warns() && !e.normalAtStart() })
}

// lastMatch is the last line of a log that is a fatal error, says what the replica waits for, or matches.
func lastMatch(log []byte, matches func(*logEntry) bool) string {
	last := ""
	for line := range bytes.Lines(log) {
		var entry logEntry
		switch {
		case json.Unmarshal(line, &entry) != nil:
			if text := strings.TrimSpace(string(line)); strings.HasPrefix(text, "federator: ") {
				last = strings.TrimPrefix(text, "federator: ")
			}
		case entry.Message == "waiting":
			last = "it waits for " + entry.For
		case matches(&entry):
			last = strings.TrimSuffix(entry.Message+": "+entry.Error, ": ")
		}
	}
	return last
}

type podList []Pod

// first returns the pod with ordinal 0, or nil.
func (pods podList) first() *Pod {
	for i := range pods {
		if pods[i].Name == firstPod {
			return &pods[i]
		}
	}
	return nil
}

func (pods podList) firstPodStatus() string {
	if p := pods.first(); p != nil {
		return p.waitingFor()
	}
	return "the pod does not exist yet"
}

// firstStuck describes the first pod that is waiting for something.
func (pods podList) firstStuck() string {
	for _, p := range pods {
		if is := p.waitingFor(); is != "" {
			return "pod " + p.Name + ": " + is
		}
	}
	return ""
}
