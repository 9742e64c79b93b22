package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// call prints when each call began and ended, and its answer. It never retries. how is one of these:
//
//	a duration  20 calls a second, each on a new connection and with that timeout
//	keep        Go's default client, which keeps its connection and has no timeout, with a pause of 0.1 s
//	return      the same, but it keeps only a connection to the cluster near, so that each loss of that finds one
func call(how, url string) error {
	if timeout, err := time.ParseDuration(how); err == nil {
		client := &http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
		for range time.Tick(50 * time.Millisecond) {
			go post(client, url)
		}
	}
	for ; ; time.Sleep(100 * time.Millisecond) {
		if answer := post(http.DefaultClient, url); how == "return" && !strings.Contains(answer, "-near-") {
			http.DefaultClient.CloseIdleConnections()
		}
	}
}

// post uses a method that Go's client does not repeat.
func post(client *http.Client, url string) string {
	began := time.Now()
	answer, err := answerOf(client.Post(url, "text/plain", strings.NewReader("order")))
	if err != nil {
		answer = "failed " + err.Error()
	}
	fmt.Println(began.UnixMilli(), time.Now().UnixMilli(), answer)
	return answer
}

func answerOf(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", errors.New(response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return strings.TrimSpace(string(body)), err
}
