package podagent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/mesh/inject"
)

// The kubelet follows at most maxRedirects, and reads at most maxBody bytes of a response.
const maxRedirects, maxBody = 10, 10 << 10

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// prober performs the pod's probes and hooks on behalf of the kubelet, which injection has pointed at this agent. Its port is not
// authenticated, so it forwards only the User-Agent of a request, and returns only the status of a response.
type prober struct {
	actions     map[string]inject.Action // by the URL path that the kubelet requests
	pod         netip.Addr
	dial        dialFunc
	log         *slog.Logger
	failureLogs *rate.Limiter
}

func newProber(actions map[string]inject.Action, pod netip.Addr, dial dialFunc, log *slog.Logger) *prober {
	return &prober{actions: actions, pod: pod, dial: dial, log: log, failureLogs: rate.NewLimiter(rate.Every(10*time.Second), 10)}
}

func (p *prober) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action, declared := p.actions[r.URL.Path]
	if !declared {
		http.Error(w, "the pod declares no such probe", http.StatusNotFound)
		return
	}
	status, err := p.perform(r.Context(), action, r.UserAgent())
	if err == nil {
		w.WriteHeader(status)
		return
	}
	if p.failureLogs.Allow() {
		p.log.Warn("a probe or hook of the program failed", "name", probeName(r.URL.Path), "port", action.Port, "error", err)
	}
	if action.Hook {
		panic(http.ErrAbortHandler) // the kubelet treats any response to a hook as success
	}
	w.WriteHeader(http.StatusServiceUnavailable)
}

// probeName returns the last two parts of a path: the container and the kind of probe. A hook's path has a secret before them.
func probeName(path string) string {
	parts := strings.Split(path, "/")
	return strings.Join(parts[max(0, len(parts)-2):], "/")
}

// perform returns the HTTP status of an action's result.
func (p *prober) perform(ctx context.Context, action inject.Action, userAgent string) (int, error) {
	if !action.Hook { // wait a second longer than the kubelet, so that it reports the timeout itself
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(max(action.TimeoutSeconds, 1)+1)*time.Second)
		defer cancel()
	}
	address := netip.AddrPortFrom(p.pod, action.Port).String()
	switch {
	case action.HTTPGet != nil:
		status, err := p.httpGet(ctx, address, *action.HTTPGet, userAgent)
		if action.Hook && errors.Is(err, http.ErrSchemeMismatch) { // the kubelet repeats such a hook in plaintext
			status, err = p.httpGet(ctx, address, inPlaintext(*action.HTTPGet), userAgent)
		}
		if action.Hook && status != 0 { // any response is a success, even if its body breaks off
			return http.StatusOK, nil
		}
		return status, err
	case action.GRPC != nil:
		return http.StatusOK, p.checkHealth(ctx, address, action.GRPC, userAgent)
	}
	conn, err := p.dial(ctx, "tcp", address) // a tcpSocket probe
	if err == nil {
		_ = conn.Close() // the probe has succeeded
	}
	return http.StatusOK, err
}

// inPlaintext returns an HTTPS request as one for HTTP, without its credentials.
func inPlaintext(get corev1.HTTPGetAction) corev1.HTTPGetAction {
	plain := corev1.HTTPGetAction{Path: get.Path}
	for _, h := range get.HTTPHeaders {
		if !strings.EqualFold(h.Name, "Authorization") {
			plain.HTTPHeaders = append(plain.HTTPHeaders, h)
		}
	}
	return plain
}

func (p *prober) httpGet(ctx context.Context, address string, get corev1.HTTPGetAction, userAgent string) (int, error) {
	target, err := url.Parse(get.Path)
	if err != nil {
		target = &url.URL{Path: get.Path}
	}
	target.Scheme = strings.ToLower(string(cmp.Or(get.Scheme, corev1.URISchemeHTTP)))
	target.Host = address
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return 0, err
	}
	request.Header = headersOf(get, userAgent)
	request.Host = request.Header.Get("Host")
	transport := &http.Transport{
		DialContext:        p.dial,
		TLSClientConfig:    kubeletTLSConfig(),
		Protocols:          protocolsOf(get),
		DisableKeepAlives:  true,
		DisableCompression: true,
	}
	defer transport.CloseIdleConnections()
	response, err := (&http.Client{Transport: transport, CheckRedirect: followOnSameHost}).Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if _, err := io.CopyN(io.Discard, response.Body, maxBody); err != nil && err != io.EOF {
		return response.StatusCode, err
	}
	if response.StatusCode < http.StatusOK { // a 1xx status fails a probe, but cannot be passed on as a final status
		return http.StatusServiceUnavailable, nil
	}
	return response.StatusCode, nil
}

// kubeletTLSConfig does not verify the pod's certificate, just like the kubelet.
func kubeletTLSConfig() *tls.Config { return &tls.Config{InsecureSkipVerify: true} }

func headersOf(get corev1.HTTPGetAction, userAgent string) http.Header {
	headers := http.Header{}
	for _, h := range get.HTTPHeaders {
		headers.Add(h.Name, h.Value)
	}
	for name, value := range map[string]string{"User-Agent": userAgent, "Accept": "*/*"} {
		if _, declared := headers[name]; !declared {
			headers.Set(name, value)
		}
	}
	if headers.Get("Accept") == "" { // a probe declares an empty value to omit the header
		headers.Del("Accept")
	}
	return headers
}

func protocolsOf(get corev1.HTTPGetAction) *http.Protocols {
	http2 := get.Protocol != nil && *get.Protocol == corev1.HTTPProtocolHTTP2
	protocols := new(http.Protocols)
	protocols.SetHTTP1(!http2)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(http2)
	return protocols
}

// followOnSameHost makes a redirect to another host the result, which counts as a success.
func followOnSameHost(next *http.Request, earlier []*http.Request) error {
	switch {
	case next.URL.Hostname() != earlier[0].URL.Hostname():
		return http.ErrUseLastResponse
	case len(earlier) >= maxRedirects:
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}

func (p *prober) checkHealth(ctx context.Context, address string, probe *corev1.GRPCAction, userAgent string) error {
	security := insecure.NewCredentials()
	if probe.Mode != nil && *probe.Mode == corev1.GRPCProbeModeTLS {
		security = credentials.NewTLS(kubeletTLSConfig())
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) { return p.dial(ctx, "tcp", address) }
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(security), grpc.WithContextDialer(dial), grpc.WithUserAgent(userAgent))
	if err != nil {
		return err
	}
	defer conn.Close()
	request := &healthpb.HealthCheckRequest{}
	if probe.Service != nil {
		request.Service = *probe.Service
	}
	response, err := healthpb.NewHealthClient(conn).Check(ctx, request)
	if err == nil && response.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		return fmt.Errorf("the gRPC service is %s", response.GetStatus())
	}
	return err
}
