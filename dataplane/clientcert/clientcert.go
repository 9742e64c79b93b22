// Package clientcert gives a sidecar the client certificates that it presents to external services.
//
// An ExternalService only names a certificate, so no replica sees its key. The process beside Envoy reads each one from a
// directory, and writes it into an SDS file, which Envoy reloads without closing a connection. That process can read files
// that Envoy's user cannot, follows symbolic links, and never passes on a pair that is half renewed.
package clientcert

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/textfile"
	"github.com/federator/federator/internal/wait"
)

const (
	// Max limits the certificates of one sidecar.
	Max = 8
	// CertificateFile and KeyFile are the files of a directory, named as in a Secret of Kubernetes.
	CertificateFile, KeyFile = "tls.crt", "tls.key"

	maxFileBytes = 64 << 10
	readEvery    = 5 * time.Second
)

var validName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]{0,126}[a-z0-9])?$`)

// ValidateNames reports the first problem in a list of names.
func ValidateNames(names ...string) error {
	if len(names) > Max {
		return fmt.Errorf("expected at most %d client certificates, found %d", Max, len(names))
	}
	for i, name := range names {
		switch {
		case !validName.MatchString(name):
			return fmt.Errorf("expected a name of at most 128 lower-case letters, digits, dots and hyphens, found %.80q", name)
		case slices.Contains(names[:i], name):
			return fmt.Errorf("%s is given twice", name)
		}
	}
	return nil
}

// SecretName returns the name of a certificate in Envoy's configuration.
func SecretName(name string) string { return "client-" + name }

// Sources has the directory of each certificate, by its name.
type Sources map[string]string

// Names returns the names in order.
func (s Sources) Names() []string { return slices.Sorted(maps.Keys(s)) }

// Write brings the SDS files in a directory up to date. Only the sidecar may be able to enter that directory. A certificate
// that cannot be read keeps its file.
func (s Sources) Write(dir string) error {
	var errs []error
	for _, name := range s.Names() {
		content, err := sdsFile(name, s[name])
		if err == nil {
			err = files.WriteIfChanged(filepath.Join(dir, envoyprocess.SecretFile(SecretName(name))), content, 0o644)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("client certificate %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}

// Keep repeats [Sources.Write] until ctx ends, and logs each new error once.
func (s Sources) Keep(ctx context.Context, dir string, log *slog.Logger) {
	logged := ""
	for len(s) > 0 && wait.Poll(ctx, readEvery) {
		switch err := s.Write(dir); {
		case err == nil:
			logged = ""
		case err.Error() != logged:
			logged = err.Error()
			log.Warn("could not read a renewed client certificate; the sidecar keeps the previous one", "error", err)
		}
	}
}

func sdsFile(name, dir string) ([]byte, error) {
	chain, chainErr := files.Read(filepath.Join(dir, CertificateFile), maxFileBytes)
	key, keyErr := files.Read(filepath.Join(dir, KeyFile), maxFileBytes)
	if err := errors.Join(chainErr, keyErr); err != nil {
		return nil, err
	}
	chain, key, err := normalize(chain, key)
	if err != nil {
		return nil, fmt.Errorf("%s and %s in %s are not a certificate and its key in PEM: %w", CertificateFile, KeyFile, dir, err)
	}
	type object = map[string]any
	return json.Marshal(object{"resources": []object{{
		"@type":           "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret",
		"name":            SecretName(name),
		"tls_certificate": object{"certificate_chain": object{"inline_bytes": chain}, "private_key": object{"inline_bytes": key}},
	}}})
}

// normalize returns a matching pair without the other text that files often have, such as a byte order mark.
func normalize(chain, key []byte) (plainChain, plainKey []byte, err error) {
	pair, err := tls.X509KeyPair(textfile.Decode(chain), textfile.Decode(key))
	if err != nil {
		return nil, nil, err
	}
	if err := checkKeyType(pair.PrivateKey); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return identity.PEM(pair.Certificate...), identity.KeyPEM(der), err
}

// checkKeyType refuses the keys that Envoy would reject.
func checkKeyType(key crypto.PrivateKey) error {
	switch k := key.(type) {
	case *rsa.PrivateKey:
		if k.N.BitLen() >= 2048 {
			return nil
		}
	case *ecdsa.PrivateKey:
		if k.Params().BitSize >= 256 {
			return nil
		}
	}
	return errors.New("expected an RSA key of at least 2048 bits, or an ECDSA key of P-256, P-384 or P-521")
}
