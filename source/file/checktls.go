package file

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/textfile"
	"github.com/federator/federator/internal/yamlfile"
)

// ReadFile reads a file that a services file refers to, such as a caFile.
type ReadFile func(path string) ([]byte, error)

// maxNamed limits the size of a referenced file in bytes, and maxNamedFiles their number.
const (
	maxNamed      = 512 << 10
	maxNamedFiles = 64
)

// Beside returns a ReadFile that resolves relative paths against the directory of the services file
// at path.
func Beside(path string) ReadFile {
	return func(name string) ([]byte, error) {
		if !filepath.IsAbs(name) {
			name = filepath.Join(filepath.Dir(path), name)
		}
		info, err := os.Stat(name)
		switch {
		case err != nil:
			return nil, err
		case !info.Mode().IsRegular(): // others could block
			return nil, fmt.Errorf("%s: expected a regular file, found %s", name, info.Mode().Type())
		}
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		data, err := io.ReadAll(io.LimitReader(f, maxNamed+1))
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		if len(data) > maxNamed {
			return nil, fmt.Errorf("%s: expected at most %d bytes", name, maxNamed)
		}
		return data, nil
	}
}

// tlsFields are those of every check that can speak TLS.
func (r *reader) tlsFields(d *catalog.CheckDetail) []yamlfile.Field {
	return []yamlfile.Field{
		yamlfile.Optional("serverName", func(n *yaml.Node, at string) { d.ServerName = yamlfile.Parsed(r.Reader, n, at, parseServerName) }),
		yamlfile.Optional("caFile", func(n *yaml.Node, at string) { d.CA = yamlfile.Parsed(r.Reader, n, at, r.caFile) }),
		yamlfile.Optional("skipVerify", func(n *yaml.Node, at string) { d.SkipVerify = r.Bool(n, at) }),
	}
}

func (r *reader) tlsMakesSense(n *yaml.Node, at string, d *catalog.CheckDetail) {
	switch {
	case !d.TLS && (d.ServerName != "" || d.CA != "" || d.SkipVerify):
		r.Fail(n, "%s: serverName, caFile and skipVerify apply only to TLS, which this check does not use; add \"tls: true\"", at)
	case d.SkipVerify && d.CA != "":
		r.Fail(n, "%s: caFile and skipVerify contradict each other; expected one of them", at)
	}
}

func parseServerName(s string) (string, error) {
	ip, err := netip.ParseAddr(s)
	if (err != nil || ip.Zone() != "") && (s == "" || len(s) > 253 || strings.ContainsAny(s, "/:?#@*") || strings.ContainsFunc(s, notVisible)) {
		return "", fmt.Errorf("serverName %q: expected a name that the certificate has, such as shop.example, without a port", yamlfile.Clip(s))
	}
	return s, nil
}

// authorities are the certificates of one file, or what is wrong with it.
type authorities struct {
	pem string
	err error
}

// caFile returns the certificates of a file, which many services may name.
func (r *reader) caFile(path string) (string, error) {
	known, ok := r.authorities[path]
	if !ok && len(r.authorities) >= maxNamedFiles {
		return "", fmt.Errorf("caFile %q: expected at most %d different files; combine interchangeable CAs into one file", yamlfile.Clip(path), maxNamedFiles)
	}
	if !ok {
		data, err := r.read(path)
		if err == nil {
			known.pem, err = certificates(data)
		}
		if err != nil {
			known.err = fmt.Errorf("caFile %q: %w", yamlfile.Clip(path), err)
		}
		r.authorities[path] = known
	}
	return known.pem, known.err
}

// certificates returns only the certificates of a PEM file, so that a key or a comment in it is
// never published.
func certificates(data []byte) (string, error) {
	var out bytes.Buffer
	for rest := textfile.Decode(data); ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return "", fmt.Errorf("expected certificates, found one that cannot be read: %w", err)
		}
		if err := pem.Encode(&out, &pem.Block{Type: block.Type, Bytes: block.Bytes}); err != nil {
			return "", err
		}
	}
	switch {
	case out.Len() == 0:
		return "", errors.New("expected certificates in PEM, which begin with -----BEGIN CERTIFICATE-----, found none")
	case out.Len() > catalog.MaxCheckCA:
		return "", fmt.Errorf("expected certificates of at most %d bytes, because every region gets them, found %d; include only the CA of this service, or omit caFile to trust the system CAs", catalog.MaxCheckCA, out.Len())
	}
	return out.String(), nil
}

func parseStatus(s string) (string, error) {
	if _, err := catalog.ParseStatuses(s); err != nil || s == "" || len(s) > 253 {
		return "", fmt.Errorf("check status: expected HTTP statuses from 100 to 599, such as 200 or 200-299,401, found %q", yamlfile.Clip(s))
	}
	return s, nil
}

// headers reads the headers of a request, in an order of their own.
func (r *reader) headers(n *yaml.Node, at string) string {
	var lines []string
	r.Entries(n, at, func(key, value *yaml.Node, at string) {
		text := r.scalar(value, at)
		switch {
		case strings.EqualFold(key.Value, "host"):
			r.Fail(key, "%s: set the Host header with the field \"host\"", at)
		case key.Value == "" || strings.ContainsFunc(key.Value, notOfToken):
			r.Fail(key, "%s: expected the name of an HTTP header, such as X-Probe", at)
		case strings.ContainsFunc(text, func(c rune) bool { return c < ' ' || c > '~' }):
			r.Fail(value, "%s: expected printable ASCII on one line", at)
		default:
			lines = append(lines, key.Value+": "+text+"\n")
		}
	})
	slices.Sort(lines)
	all := strings.Join(lines, "")
	if len(all) > catalog.MaxCheckHeaders {
		r.Fail(n, "%s: expected at most %d bytes, found %d", at, catalog.MaxCheckHeaders, len(all))
	}
	return all
}

// notOfToken reports what the name of a header may not have (RFC 9110, 5.6.2).
func notOfToken(c rune) bool {
	return notVisible(c) || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, c)
}
