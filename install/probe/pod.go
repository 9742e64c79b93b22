package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/internal/wait"
)

// The hidden command that runs in the pods, its actions, and what it prints for a success. They must not change,
// because the command line and the pods may be of different releases.
const (
	Command   = "probe-pod"
	Serve     = "serve"
	Resolve   = "resolve"
	Call      = "call"
	BeRefused = "be-refused"
	Passed    = "passed"

	// repeatedly is the suffix of an action that asks for a [series] of it.
	repeatedly      = "-repeatedly"
	notClustersetIP = "instead of the clusterset IP"
)

const (
	attemptTimeout = 6 * time.Second
	// deletionPatience is how long a pod tries to delete its namespace.
	deletionPatience = 5 * time.Minute
)

// ServeWord answers every HTTP request with a word, until ctx ends.
func ServeWord(ctx context.Context, word string) error {
	server := &http.Server{
		Addr:              ":" + strconv.Itoa(targetPort),
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, word) }),
		ReadHeaderTimeout: attemptTimeout,
		IdleTimeout:       time.Minute,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// DeleteNamespaceAfter deletes the pod's namespace at the end of its lifetime, unless ctx ends first.
func DeleteNamespaceAfter(ctx context.Context, namespace string, lifetime time.Duration) error {
	if !wait.For(ctx, lifetime) {
		return nil
	}
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	client, err := corev1.NewForConfig(config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, deletionPatience)
	defer cancel()
	return retry(ctx, func() error { return client.Namespaces().Delete(ctx, namespace, metav1.DeleteOptions{}) })
}

// Try makes one attempt at an action, or a series of them. want is the host's addresses, separated by commas, for [Resolve],
// and otherwise the word of its pod. The host is resolved as a program would, with the search domains of the pod.
func Try(ctx context.Context, action, host, want string) error {
	if single, is := strings.CutSuffix(action, repeatedly); is {
		return series(func() error { return Try(ctx, single, host, want) })
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	switch action {
	case Resolve:
		addresses, err := new(net.Resolver).LookupHost(ctx, host) // a shared resolver would merge concurrent queries
		if err == nil && slices.ContainsFunc(addresses, func(a string) bool { return !slices.Contains(strings.Split(want, ","), a) }) {
			return fmt.Errorf("%s resolves to %s %s %s", host, strings.Join(addresses, ","), notClustersetIP, want)
		}
		return err
	case Call:
		return call(ctx, net.JoinHostPort(host, strconv.Itoa(servicePort)), want)
	case BeRefused:
		return beRefused(ctx, net.JoinHostPort(host, strconv.Itoa(servicePort)), want)
	}
	return fmt.Errorf("unknown action %q", action)
}

// wrongAnswer is an HTTP response other than the word.
type wrongAnswer struct {
	status int
	body   string
}

func (w wrongAnswer) Error() string {
	return fmt.Sprintf("the answer is status %d, %q", w.status, w.body)
}

func call(ctx context.Context, address, word string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request) // without a proxy or redirects
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 300))
	if err == nil && string(body) != word {
		return wrongAnswer{response.StatusCode, string(body)}
	}
	return err
}

// beRefused succeeds if a sidecar refuses the call: with status 403, or on a strict port by closing the connection. A
// failure to resolve or to connect says nothing about the sidecar.
func beRefused(ctx context.Context, address, word string) error {
	err := call(ctx, address, word)
	if err == nil {
		return errors.New("it is answered, although the caller has no identity")
	}
	if answer, is := errors.AsType[wrongAnswer](err); is && answer.status != http.StatusForbidden {
		return err
	}
	if failed, is := errors.AsType[*net.OpError](err); is && failed.Op == "dial" || ctx.Err() != nil {
		return err
	}
	return nil
}
