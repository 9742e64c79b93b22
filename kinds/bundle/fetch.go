package bundle

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/spiffe/go-spiffe/v2/bundle/x509bundle"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/spiffetls/tlsconfig"
)

const (
	fetchTimeout = 8 * time.Second
	maxRedirects = 5
	maxURL       = 2048
)

// Endpoint is the bundle endpoint of a foreign trust domain. The zero value means that there is
// none.
type Endpoint struct {
	URL string `json:"url,omitempty"`
	// ID is the SPIFFE ID that an https_spiffe endpoint proves. Without one it is https_web.
	ID string `json:"id,omitempty"`
	// WebRoots prove an https_web endpoint in place of the system's roots, in DER.
	WebRoots [][]byte `json:"webRoots,omitempty"`
}

// Profile returns the SPIFFE name of the endpoint's authentication method.
func (e Endpoint) Profile() string {
	switch {
	case e.URL == "":
		return "static"
	case e.ID == "":
		return "https_web"
	}
	return "https_spiffe"
}

// ValidateURL applies SPIFFE Federation, 5.2.1.1.
func ValidateURL(text string) error {
	u, err := url.Parse(text)
	switch {
	case err == nil && u.User != nil:
		return errors.New("expected a URL without a user or a password, found one")
	case err != nil, len(text) > maxURL, u.Scheme != "https", u.Hostname() == "", strings.ContainsFunc(text, unicode.IsSpace):
		return fmt.Errorf("expected a URL such as https://spiffe.example.org, found %.200q", text)
	}
	return nil
}

// Validate reports what is wrong with the endpoint as it is written.
func (e Endpoint) Validate() error {
	switch {
	case e.URL == "" && e.ID == "" && len(e.WebRoots) == 0:
		return nil
	case e.ID != "" && len(e.WebRoots) > 0:
		return errors.New("expected either the SPIFFE ID of the endpoint or web CAs, found both")
	case e.ID != "":
		if id, err := spiffeid.FromString(e.ID); err != nil || id.Path() == "" {
			return fmt.Errorf("expected the SPIFFE ID of the endpoint, such as spiffe://example.org/spire/server, found %.200q", e.ID)
		}
	}
	return ValidateURL(e.URL)
}

// Fetch downloads the bundle. known has the current bundles by trust domain. An https_spiffe
// endpoint is verified with the bundle of its ID's trust domain.
func (e Endpoint) Fetch(ctx context.Context, known map[string]Bundle) (b Bundle, err error) {
	config, err := e.tls(known)
	if err != nil {
		return b, err
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, e.URL, nil)
	if err != nil {
		return b, err
	}
	client := http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, TLSHandshakeTimeout: fetchTimeout, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if len(before) > maxRedirects {
				return fmt.Errorf("expected at most %d redirects, found more", maxRedirects)
			}
			return ValidateURL(next.URL.String())
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return b, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return b, fmt.Errorf("%s: expected the status 200, found %d", e.URL, response.StatusCode)
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, MaxDocument+1))
	switch {
	case err != nil:
	case len(text) > MaxDocument:
		err = fmt.Errorf("expected at most %d bytes, found more", MaxDocument)
	default:
		err = b.UnmarshalJSON(text)
	}
	if err != nil {
		return Bundle{}, fmt.Errorf("%s: %w", e.URL, err)
	}
	return b, nil
}

func (e Endpoint) tls(known map[string]Bundle) (*tls.Config, error) {
	if err := e.Validate(); err != nil {
		return nil, err
	}
	if e.ID != "" {
		id := spiffeid.RequireFromString(e.ID)
		roots := known[id.TrustDomain().Name()].Roots
		if len(roots) == 0 {
			return nil, fmt.Errorf("expected a bundle of %s to verify the endpoint with, found none", id.TrustDomain())
		}
		return tlsconfig.TLSClientConfig(x509bundle.FromX509Authorities(id.TrustDomain(), roots), tlsconfig.AuthorizeID(id)), nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(e.WebRoots) > 0 {
		config.RootCAs = x509.NewCertPool()
	}
	for _, der := range e.WebRoots {
		root, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		config.RootCAs.AddCert(root)
	}
	return config, nil
}
