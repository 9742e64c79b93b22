// Package webhook is the admission webhook with which the replicas inject sidecars.
package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/net/netutil"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/inject"
)

const (
	// refreshEvery is how often the Service and the MutatingWebhookConfiguration are read, and retryEvery is
	// how often while that fails.
	refreshEvery, retryEvery = 5 * time.Second, time.Second
	requestTimeout           = 10 * time.Second
	// maxConnections limits what unauthenticated clients can occupy, and maxReviews the memory of their requests.
	maxConnections, maxReviews = 512, 8
)

// Server serves the admission webhook of one replica, and keeps the API server's trust in it up to date.
type Server struct {
	Options     inject.Options
	Core        kubernetes.Interface
	Services    corelisters.ServiceLister
	Namespaces  corelisters.NamespaceLister
	LimitRanges corelisters.LimitRangeLister
	// Namespace is that of the replicas. Pod is the replica's own pod, or "".
	Namespace, Pod                        string
	TrustDomain, Region, Cluster, Release string
	// TLS has the replica's certificate, which must have the name of [inject.ServerName], and the roots.
	TLS identity.TLS
	Log *slog.Logger

	found atomic.Pointer[inject.Settings] // what was last read from the cluster
}

// Serve answers reviews on a listener until ctx ends.
func (w *Server) Serve(ctx context.Context, l net.Listener) error {
	server := &http.Server{
		Handler:        limitConcurrency(inject.Reviewer{Namespace: w.Namespace, Settings: w.settings, Sizing: w.sizing, NamespaceOf: w.namespace}, maxReviews),
		ReadTimeout:    requestTimeout,
		WriteTimeout:   requestTimeout,
		IdleTimeout:    2 * time.Minute, // longer than the API server's, so that it never uses a closing connection
		MaxHeaderBytes: 64 << 10,
		ErrorLog:       slog.NewLogLogger(w.Log.Handler(), slog.LevelDebug),
	}
	config := w.TLS.Server(nil, "http/1.1")
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(tls.NewListener(netutil.LimitListener(l, maxConnections), config)); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("the sidecar webhook: %w", err)
	}
	return nil
}

// limitConcurrency makes requests wait while limit others are in progress.
func limitConcurrency(next http.Handler, limit int) http.Handler {
	slots := make(chan struct{}, limit)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength >= 0 && r.ContentLength <= 64<<10 { // slow senders must not keep ordinary pods waiting
			next.ServeHTTP(w, r)
			return
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			next.ServeHTTP(w, r)
		case <-time.After(requestTimeout):
			http.Error(w, "too many large reviews are in progress; try again", http.StatusTooManyRequests)
		}
	})
}

func (w *Server) settings() (inject.Settings, error) {
	found := w.found.Load()
	if found == nil {
		err := w.readSettings(context.Background()) // the client has a timeout
		if found = w.found.Load(); found == nil {
			return inject.Settings{}, err
		}
	}
	s := *found
	for _, pin := range identity.KeyIDs(w.TLS.Verifier.Roots()) {
		s.Pins = append(s.Pins, pin.String())
	}
	return s, nil
}

func (w *Server) namespace(name string) *corev1.Namespace {
	found, _ := w.Namespaces.Get(name) // it is nil if the informer does not have it
	return found
}

// sizing reads the informers. If they are behind, admission refuses the pod, and its controller tries again.
func (w *Server) sizing(namespace string) inject.Sizing {
	sizing := inject.Sizing{Installation: w.Options.Resources}
	if found, err := w.Namespaces.Get(namespace); err == nil {
		sizing.Namespace = found.Annotations
	}
	ranges, _ := w.LimitRanges.LimitRanges(namespace).List(labels.Everything()) // listing a cache cannot fail
	sizing.Limits = lists.FlatMap(ranges, func(r *corev1.LimitRange) []corev1.LimitRangeItem { return r.Spec.Limits })
	return sizing
}

// Follow reads the address of the replicas' Service, and keeps the roots in the MutatingWebhookConfiguration,
// until ctx ends. A new root is listed long before it signs, so the API server never rejects a replica.
func (w *Server) Follow(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	defer w.TLS.Verifier.OnChange(func() {
		wait.Wake(changed)
	})()
	for failures := 0; ; {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := errors.Join(w.readSettings(attempt), w.writeBundle(attempt))
		cancel()
		pause := refreshEvery
		if err != nil {
			pause = retryEvery
			failures++
		} else {
			failures = 0
		}
		if failures%60 == 5 { // the first attempts fail until the Services are listed
			w.Log.Warn("cannot set up the injection of sidecars; trying again", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(pause):
		}
	}
}

func (w *Server) readSettings(ctx context.Context) error {
	image, err := w.image(ctx)
	if err != nil {
		return err
	}
	service, err := w.Services.Services(w.Namespace).Get(inject.ServiceName)
	if err != nil {
		return fmt.Errorf("find the Service %s/%s: %w", w.Namespace, inject.ServiceName, err)
	}
	agents := addressOf(service, "peer")
	xds := addressOf(service, "xds")
	if agents == "" || xds == "" {
		return fmt.Errorf("the Service %s/%s needs a cluster IP and the ports peer and xds", w.Namespace, inject.ServiceName)
	}
	w.found.Store(&inject.Settings{
		Image: image, EnvoyImage: w.Options.EnvoyImage, Capture: w.Options.Capture, Release: w.Release,
		TrustDomain: w.TrustDomain, Region: w.Region, Cluster: w.Cluster, Agents: agents, XDS: xds,
	})
	return nil
}

// image returns the configured image, or else that of the replica.
func (w *Server) image(ctx context.Context) (string, error) {
	switch found := w.found.Load(); {
	case w.Options.Image != "":
		return w.Options.Image, nil
	case found != nil:
		return found.Image, nil
	case w.Pod == "":
		return "", errors.New("set kubernetes.sidecars.image, because this replica does not run in a pod")
	}
	pod, err := w.Core.CoreV1().Pods(w.Namespace).Get(ctx, w.Pod, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("read the replica's own pod, for its image: %w", err)
	}
	i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == "federator" })
	return pod.Spec.Containers[max(i, 0)].Image, nil
}

// addressOf returns the IP:PORT of a Service's port, or "".
func addressOf(service *corev1.Service, port string) string {
	i := slices.IndexFunc(service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == port })
	if i < 0 || net.ParseIP(service.Spec.ClusterIP) == nil {
		return ""
	}
	return net.JoinHostPort(service.Spec.ClusterIP, strconv.Itoa(int(service.Spec.Ports[i].Port)))
}

func (w *Server) writeBundle(ctx context.Context) error {
	client := w.Core.AdmissionregistrationV1().MutatingWebhookConfigurations()
	config, err := client.Get(ctx, inject.ConfigurationName, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("read the MutatingWebhookConfiguration %s: %w", inject.ConfigurationName, err)
	}
	roots := identity.PEM(identity.DER(w.TLS.Verifier.Bundle())...)
	outdated := false
	for i := range config.Webhooks {
		outdated = outdated || !bytes.Equal(config.Webhooks[i].ClientConfig.CABundle, roots)
		config.Webhooks[i].ClientConfig.CABundle = roots
	}
	if !outdated {
		return nil
	}
	_, err = client.Update(ctx, config, metav1.UpdateOptions{FieldManager: "federator-replica"})
	if err != nil && !apierrors.IsConflict(err) { // another replica was faster
		return fmt.Errorf("write the roots to the MutatingWebhookConfiguration %s: %w", inject.ConfigurationName, err)
	}
	return nil
}
