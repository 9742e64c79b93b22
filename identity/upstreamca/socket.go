package upstreamca

import (
	"bytes"
	"context"
	"crypto"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/federator/federator/internal/pemfile"
)

// signerTimeout limits a call to a signer, since an HSM may hang.
const signerTimeout = 8 * time.Second

// Dial returns the CA behind a Unix socket, which is good until ctx ends. It speaks HTTP:
//
//	GET  /certificate        its certificate and the parents of that, as PEM
//	POST /sign?hash=SHA-256  a digest in, the signature out, as X.509 has it
func Dial(ctx context.Context, socket string) (ca CA, err error) {
	s := &socketSigner{ctx: ctx, path: socket}
	text, err := s.call(http.MethodGet, "/certificate", nil)
	if err != nil {
		return ca, err
	}
	if ca.Chain, err = pemfile.Certificates(text); err != nil {
		return ca, fmt.Errorf("the signer at %s: %w", socket, err)
	}
	s.public, ca.Key = ca.Chain[0].PublicKey, s
	return ca, nil
}

// socketSigner holds a context because [crypto.Signer] takes none.
type socketSigner struct {
	ctx    context.Context
	path   string
	public crypto.PublicKey
}

func (s *socketSigner) Public() crypto.PublicKey { return s.public }

func (s *socketSigner) Sign(_ io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	return s.call(http.MethodPost, "/sign?hash="+url.QueryEscape(o.HashFunc().String()), digest)
}

func (s *socketSigner) call(method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(s.ctx, method, "http://signer"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: signerTimeout, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", s.path)
		},
	}}
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("no signer answers at %s: %w; check that federator-pkcs11 is running, and as which user", s.path, err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, 256<<10))
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("the signer at %s: %.500s", s.path, bytes.TrimSpace(answer))
	}
	return answer, err
}
