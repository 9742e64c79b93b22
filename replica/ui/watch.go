package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/federator/federator/signals"
)

const (
	maxTopics = 12
	// heartbeatEvery lets the page notice a server that has stopped without closing the connection.
	heartbeatEvery = 2 * time.Second
	writeTimeout   = 30 * time.Second
)

// session tells the page what this run of the server offers.
type session struct {
	AllowChanges bool `json:"allowChanges"`
	Demo         bool `json:"demo"`
	// Causes explains the words for why traffic fails.
	Causes map[signals.Cause]string `json:"causes"`
	// ProblemTitles says what is wrong for each code of a problem.
	ProblemTitles map[string]string `json:"problemTitles"`
}

// line is one line of the response to a watch. A heartbeat is empty.
type line struct {
	Session *session `json:"session,omitempty"`
	Topic   string   `json:"topic,omitempty"`
	*state
}

// subscription is one topic of a watch.
type subscription struct {
	topic string
	// key is the same for all subscriptions that can share a feed.
	key  string
	run  source
	feed *feed
	sent *state
}

// parseWatch reads a JSON object that maps the names of topics to their parameters.
func (s *Server) parseWatch(body []byte) ([]*subscription, error) {
	var wanted map[string]json.RawMessage
	if err := json.Unmarshal(body, &wanted); err != nil {
		return nil, err
	}
	if len(wanted) > maxTopics {
		return nil, fmt.Errorf("expected at most %d topics, found %d", maxTopics, len(wanted))
	}
	var all []*subscription
	for name, parameters := range wanted {
		run, err := s.sourceOf(name, parameters)
		if err != nil {
			return nil, fmt.Errorf("topic %.40q: %w", name, err)
		}
		all = append(all, &subscription{topic: name, key: name + string(parameters), run: run})
	}
	return all, nil
}

func (s *Server) serveWatch(w http.ResponseWriter, r *http.Request) {
	body, ok := readBody(w, r)
	if !ok {
		return
	}
	subscriptions, err := s.parseWatch(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	wake := make(chan struct{}, 1)
	for _, sub := range subscriptions {
		var leave func()
		sub.feed, leave = s.hub.subscribe(sub.key, sub.run, wake)
		defer leave()
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	lines := []line{{Session: &session{
		AllowChanges:  s.config.AllowChanges,
		Demo:          s.config.Demo != nil,
		Causes:        signals.Meanings(),
		ProblemTitles: problemTitles(),
	}}}
	for {
		for _, sub := range subscriptions {
			if latest := s.hub.latest(sub.feed); latest != sub.sent {
				lines, sub.sent = append(lines, line{Topic: sub.topic, state: latest}), latest
			}
		}
		if writeLines(w, lines) != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-wake:
			lines = nil
		case <-time.After(heartbeatEvery):
			lines = []line{{}}
		}
	}
}

func writeLines(w http.ResponseWriter, lines []line) error {
	control := http.NewResponseController(w)
	if err := control.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	for _, l := range lines {
		if err := json.NewEncoder(w).Encode(l); err != nil {
			return err
		}
	}
	return control.Flush()
}
