package main

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// app answers every path on port 8080 with a version. The version "broken" has status 500. These parameters change that:
//
//	id=I&fail=N  status 503 for the first N requests with that id
//	seen=I       the number of requests with that id
//	relay=URL    the status and the body of a request to URL, with the parameter method and the same X-Group header
func app(version string) error {
	var mutex sync.Mutex
	seen := map[string]int{}
	return http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		failures, _ := strconv.Atoi(query.Get("fail")) // zero if it is missing
		mutex.Lock()
		seen[query.Get("id")]++
		count := seen[query.Get("id")]
		asked := seen[query.Get("seen")]
		mutex.Unlock()
		switch {
		case query.Has("relay"):
			relay(w, r, query.Get("relay"))
		case query.Has("seen"):
			fmt.Fprint(w, asked)
		case version == "broken":
			http.Error(w, version, http.StatusInternalServerError)
		case count <= failures:
			http.Error(w, version, http.StatusServiceUnavailable)
		default:
			fmt.Fprint(w, version)
		}
	}))
}

func relay(w http.ResponseWriter, r *http.Request, url string) {
	request, err := http.NewRequestWithContext(r.Context(), r.URL.Query().Get("method"), url, nil)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	request.Header["X-Group"] = r.Header["X-Group"]
	response, err := (&http.Client{Timeout: 4 * time.Second}).Do(request)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // the caller compares it
	fmt.Fprint(w, response.StatusCode, " ", strings.TrimSpace(string(body)))
}
