// Package pemfile parses certificates and certificate requests, and tolerates the formats and
// damage that result from copying them by hand.
package pemfile

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/federator/federator/internal/textfile"
)

// block is more lenient than encoding/pem, which skips a block that is indented, or begins on the line where
// another ends. That is what cat and mail make of them.
var block = regexp.MustCompile(`-----BEGIN ([A-Z0-9 #]+)-----([^-]*)(-----END )?`)

// blocks returns the DER of each block of a file, which must all be of the kinds. A file of DER is one block.
func blocks(file []byte, kinds ...string) (ders [][]byte, err error) {
	if rest, err := asn1.Unmarshal(file, &asn1.RawValue{}); err == nil && len(rest) == 0 {
		return [][]byte{file}, nil
	}
	for i, m := range block.FindAllSubmatch(textfile.Decode(file), -1) {
		if !slices.Contains(kinds, string(m[1])) {
			return nil, fmt.Errorf("block %d: expected %s, found %.40s", i+1, kinds[0], m[1])
		}
		der, err := base64.StdEncoding.DecodeString(strings.Map(withoutSpace, string(m[2])))
		if err != nil || m[3] == nil {
			return nil, fmt.Errorf("block %d is cut short or damaged; copy it again", i+1)
		}
		ders = append(ders, der)
	}
	if len(ders) == 0 {
		return nil, fmt.Errorf("expected a line -----BEGIN %s-----, found none", kinds[0])
	}
	return ders, nil
}

func withoutSpace(r rune) rune {
	if unicode.IsSpace(r) || r == '>' {
		return -1
	}
	return r
}

// Certificates reads PEM, DER, or the PKCS #7 in which company CAs hand out a chain.
func Certificates(file []byte) (all []*x509.Certificate, err error) {
	ders, err := blocks(file, "CERTIFICATE", "PKCS7")
	for i := 0; err == nil && i < len(ders); i++ {
		var some []*x509.Certificate
		if some, err = x509.ParseCertificates(unwrap(ders[i])); err != nil {
			return nil, fmt.Errorf("block %d: expected a certificate: %w", i+1, err)
		}
		all = append(all, some...)
	}
	if err == nil && len(all) == 0 {
		err = errors.New("expected a certificate, found none")
	}
	return all, err
}

// unwrap returns the certificates of a SignedData (RFC 5652, 5.1), and anything else as it is.
func unwrap(der []byte) []byte {
	var info struct {
		Type   asn1.ObjectIdentifier
		Signed struct {
			Version             int
			Algorithms, Content asn1.RawValue
			Certificates        asn1.RawValue `asn1:"tag:0"`
		} `asn1:"explicit,tag:0"`
	}
	if _, err := asn1.Unmarshal(der, &info); err != nil {
		return der
	}
	return info.Signed.Certificates.Bytes
}

// Request reads one certificate request, and checks its signature.
func Request(file []byte) (*x509.CertificateRequest, error) {
	ders, err := blocks(file, "CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST")
	if err != nil {
		return nil, err
	}
	if len(ders) > 1 {
		return nil, fmt.Errorf("expected one request, found %d", len(ders))
	}
	request, err := x509.ParseCertificateRequest(ders[0])
	if err != nil {
		return nil, fmt.Errorf("expected a certificate request: %w", err)
	}
	return request, request.CheckSignature()
}

// Plain returns only the certificates of a PEM text of at most limit bytes, because Envoy rejects other text.
// It repairs no damage. An empty text is valid.
func Plain(text string, limit int) (string, error) {
	if len(text) > limit {
		return "", fmt.Errorf("expected at most %d bytes, found %d", limit, len(text))
	}
	var plain strings.Builder
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil || block.Type != "CERTIFICATE" {
			return "", errors.New("expected only certificates in PEM, found a block that is not one")
		}
		plain.Write(pem.EncodeToMemory(&pem.Block{Type: block.Type, Bytes: block.Bytes}))
	}
	if text != "" && plain.Len() == 0 {
		return "", errors.New("expected certificates in PEM, found none")
	}
	return plain.String(), nil
}
