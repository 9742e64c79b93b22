package alarms

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/textfile"
)

// maxCredentials limits the file of credentials, and each file that it names.
const maxCredentials = 1 << 20

// alarmServer is an entry in the file of credentials. That file stays on the replica's machine, so an alarm, which is
// replicated, holds no secret.
type alarmServer struct {
	// Name, if it is set, lets the policies of services query this server.
	Name string `json:"name"`
	// URL is the start of the URLs that get the credentials.
	URL             string            `json:"url"`
	BearerToken     string            `json:"bearerToken"`
	BearerTokenFile string            `json:"bearerTokenFile"`
	Username        string            `json:"username"`
	Password        string            `json:"password"`
	Headers         map[string]string `json:"headers"`
	CAFile          string            `json:"caFile"`
	CertFile        string            `json:"certFile"`
	KeyFile         string            `json:"keyFile"`

	prefix *url.URL
}

var unknownField = regexp.MustCompile(`unknown field "[A-Za-z_]{1,20}"`)

// readAlarmServers reads a file of credentials, which need not exist. Its errors quote no value.
func readAlarmServers(file string) ([]alarmServer, error) {
	if file == "" {
		return nil, nil
	}
	text, err := files.Read(file, maxCredentials)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the credentials of alarms: %w", err)
	}
	var content struct {
		Servers []alarmServer `json:"servers"`
	}
	if err := yaml.UnmarshalStrict(text, &content); err != nil {
		found := "invalid YAML or a value of another type"
		if field := unknownField.FindString(err.Error()); field != "" {
			found = "the " + field
		}
		return nil, fmt.Errorf("%s: expected a list of servers as in docs/reference/drills.md, found %s", file, found)
	}
	for i := range content.Servers {
		if err := content.Servers[i].prepare(filepath.Dir(file)); err != nil {
			return nil, fmt.Errorf("%s: servers[%d]: %w", file, i, err)
		}
	}
	return content.Servers, nil
}

// prepare validates an entry, and resolves its file names against a directory.
func (s *alarmServer) prepare(dir string) (err error) {
	s.prefix, err = url.Parse(s.URL)
	hasToken := s.BearerToken != "" || s.BearerTokenFile != ""
	switch {
	case err != nil || s.prefix.Host == "" || s.prefix.Scheme != "http" && s.prefix.Scheme != "https" || s.prefix.User != nil || s.prefix.RawQuery != "":
		return errors.New("url: expected an http or https URL without credentials and parameters")
	case s.BearerToken != "" && s.BearerTokenFile != "" || hasToken && s.Username != "":
		return errors.New("expected at most one of bearerToken, bearerTokenFile and username")
	case s.Password != "" && s.Username == "":
		return errors.New("password requires username")
	case (s.CertFile == "") != (s.KeyFile == ""):
		return errors.New("expected both certFile and keyFile, or neither")
	case s.CAFile+s.CertFile != "" && s.prefix.Scheme != "https":
		return errors.New("caFile and certFile require an https URL")
	}
	for _, name := range []*string{&s.BearerTokenFile, &s.CAFile, &s.CertFile, &s.KeyFile} {
		if *name != "" && !filepath.IsAbs(*name) {
			*name = filepath.Join(dir, *name)
		}
	}
	return nil
}

// segments returns a URL's path with a final slash, and without dot segments.
func segments(u *url.URL) string { return strings.TrimSuffix(path.Clean("/"+u.Path), "/") + "/" }

// authenticator sends each request with the credentials of its own URL, so that a redirect cannot lead them to another
// server. It serves one poll.
type authenticator struct {
	plain   *http.Transport
	servers []alarmServer
	// secrets are the values that it has sent. A server may repeat them in an error.
	secrets []string
}

// serverOf returns the entry with the longest URL that covers a URL, or nil.
func (a *authenticator) serverOf(u *url.URL) (best *alarmServer) {
	for i := range a.servers {
		p := a.servers[i].prefix
		covers := p.Scheme == u.Scheme && strings.EqualFold(p.Host, u.Host) && strings.HasPrefix(segments(u), segments(p))
		if covers && (best == nil || len(segments(p)) > len(segments(best.prefix))) {
			best = &a.servers[i]
		}
	}
	return best
}

// RoundTrip implements [http.RoundTripper].
func (a *authenticator) RoundTrip(r *http.Request) (*http.Response, error) {
	s := a.serverOf(r.URL)
	if s == nil {
		return a.plain.RoundTrip(r)
	}
	token := s.BearerToken
	if s.BearerTokenFile != "" {
		text, err := files.Read(s.BearerTokenFile, maxCredentials)
		if err != nil {
			return nil, fmt.Errorf("bearerTokenFile: %w", err)
		}
		token = string(textfile.Decode(text))
	}
	r, token = r.Clone(r.Context()), strings.TrimSpace(token)
	for name, value := range s.Headers {
		r.Header.Set(name, value)
		a.secrets = append(a.secrets, value)
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
		a.secrets = append(a.secrets, token)
	}
	if s.Username != "" {
		r.SetBasicAuth(s.Username, s.Password)
		a.secrets = append(a.secrets, base64.StdEncoding.EncodeToString([]byte(s.Username+":"+s.Password)), s.Password)
	}
	transport, err := s.transport(a.plain)
	if err != nil {
		return nil, err
	}
	return transport.RoundTrip(r)
}

// transport returns the plain one unless the server has TLS settings. Their files may change, so no connection is kept.
func (s *alarmServer) transport(plain *http.Transport) (*http.Transport, error) {
	if s.CAFile == "" && s.CertFile == "" {
		return plain, nil
	}
	own := plain.Clone()
	own.DisableKeepAlives = true
	own.TLSClientConfig = &tls.Config{}
	own.TLSNextProto = nil
	if s.CAFile != "" {
		text, err := files.Read(s.CAFile, maxCredentials)
		if err != nil {
			return nil, fmt.Errorf("caFile: %w", err)
		}
		own.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !own.TLSClientConfig.RootCAs.AppendCertsFromPEM(textfile.Decode(text)) {
			return nil, fmt.Errorf("caFile %s: expected certificates in PEM, found none", s.CAFile)
		}
	}
	if s.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(s.CertFile, s.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("certFile and keyFile: %w", err)
		}
		own.TLSClientConfig.Certificates = []tls.Certificate{pair}
	}
	return own, nil
}

// quote returns a server's text for an error: without the secrets that it was sent, and shortened.
func (a *authenticator) quote(text string) string {
	for _, secret := range a.secrets {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "[redacted]")
		}
	}
	return fmt.Sprintf("%.200s", text)
}
