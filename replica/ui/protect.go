package ui

import (
	"crypto/subtle"
	"io"
	"net/http"
	"time"
)

// The limits on requests.
const (
	maxWatches      = 64
	maxCalls        = 16
	maxRequestBytes = 64 << 10
	readTimeout     = 10 * time.Second
)

// pagePolicy allows only this server's own files. Trusted Types make the browser refuse every
// assignment of text to innerHTML and the like.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; frame-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// protected refuses requests that other web pages make, and sets the security headers.
func (s *Server) protected(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", pagePolicy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		// A foreign name that resolves to 127.0.0.1 would make its pages same-origin (DNS rebinding).
		if !s.isOwnHost(r.Host) {
			http.Error(w, "unexpected Host header; open the URL that federator printed", http.StatusForbidden)
			return
		}
		if origin := r.Header.Get("Origin"); origin != "" && origin != "http://"+r.Host {
			http.Error(w, "requests from other web pages are not allowed", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) isOwnHost(host string) bool {
	if s.port == "80" && (host == "127.0.0.1" || host == "localhost") {
		return true
	}
	return host == "127.0.0.1:"+s.port || host == "localhost:"+s.port
}

// authenticated requires the token. It is sent in a header, because a browser would send a cookie
// to every port of the host.
func (s *Server) authenticated(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !equalSecrets(r.Header.Get("Authorization"), "Bearer "+s.token) {
			http.Error(w, "the token is missing or from another run; open the URL that federator printed", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func equalSecrets(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// limited serves as many requests at once as slots can hold.
func limited(slots chan struct{}, next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			next(w, r)
		default:
			http.Error(w, "too many requests at once; close some tabs", http.StatusTooManyRequests)
		}
	})
}

// readBody returns the body of a request, or answers with an error and returns false.
func readBody(w http.ResponseWriter, r *http.Request) ([]byte, bool) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(readTimeout)) // every connection of net/http supports it
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestBytes))
	if err != nil {
		http.Error(w, "cannot read the request: "+err.Error(), http.StatusRequestEntityTooLarge)
		return nil, false
	}
	_ = control.SetReadDeadline(time.Time{})
	return body, true
}
