package install

import (
	"bytes"
	"encoding/json"
	"strings"
	"time"
)

// logEntry is a line of a replica's JSON log. Commands quote the log, which has no secrets, to say why a pod is not ready.
type logEntry struct {
	Level   string `json:"level"`
	Message string `json:"msg"`
	For     string `json:"for"`
	Error   string `json:"error"`
}

// warns reports whether the line is a warning or an error about this pod. "problem ..." lines are about the federation.
func (e *logEntry) warns() bool {
	return (e.Level == "WARN" || e.Level == "ERROR") && !strings.HasPrefix(e.Message, "problem ")
}

// normalAtStart reports whether a healthy region can log this warning while it forms.
func (e *logEntry) normalAtStart() bool {
	return strings.HasPrefix(e.Message, "raft: ") || strings.HasPrefix(e.Message, "two replicas are one voter")
}

// startupGrace is the age below which no warning of a pod is shown as progress.
const startupGrace = 30 * time.Second

// readLog finds out from the log of an unready pod what the pod is waiting for, or why it failed.
func (p *Pod) readLog(log []byte, age time.Duration) {
	p.Says = lastStatus(log)                      // for progress messages
	p.warning = lastMatch(log, (*logEntry).warns) // for the check command, which shows every warning
	if age < startupGrace {
		p.Says = lastMatch(log, func(*logEntry) bool { return false }) // only fatal errors and "waiting" messages
	}
}

// lastStatus returns the latest log message about what a replica is waiting for or failed at.
func lastStatus(log []byte) string {
	return lastMatch(log, func(e *logEntry) bool { return e.warns() && !e.normalAtStart() })
}

// lastMatch returns the text of the last line that is a fatal error, is a "waiting" message, or satisfies matches.
func lastMatch(log []byte, matches func(*logEntry) bool) string {
	last := ""
	for line := range bytes.Lines(log) {
		var entry logEntry
		switch {
		case json.Unmarshal(line, &entry) != nil: // a fatal error is printed as plain text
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

func (pods podList) firstStuck() string {
	for _, p := range pods {
		if cause := p.waitingFor(); cause != "" {
			return "pod " + p.Name + ": " + cause
		}
	}
	return ""
}
