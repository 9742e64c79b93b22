package pemfile

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

func two() []*x509.Certificate {
	return []*x509.Certificate{must.Get(identity.NewRoot("a.example", time.Now())).Certificate, must.Get(identity.NewRoot("b.example", time.Now())).Certificate}
}

// pkcs7 is a SignedData without signers, as openssl crl2pkcs7 writes it.
func pkcs7(certificates ...[]byte) []byte {
	tagged := func(class, tag int, content ...[]byte) []byte {
		return must.Get(asn1.Marshal(asn1.RawValue{Class: class, Tag: tag, IsCompound: true, Bytes: slices.Concat(content...)}))
	}
	oid := func(last int) []byte {
		return must.Get(asn1.Marshal(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, last}))
	}
	empty := tagged(0, asn1.TagSet)
	signed := tagged(0, asn1.TagSequence, must.Get(asn1.Marshal(1)), empty, tagged(0, asn1.TagSequence, oid(1)), tagged(asn1.ClassContextSpecific, 0, certificates...), empty)
	return tagged(0, asn1.TagSequence, oid(2), tagged(asn1.ClassContextSpecific, 0, signed))
}

func TestCertificatesAreReadAsPeopleSaveThem(t *testing.T) {
	want := two()
	clean, p7 := string(identity.PEM(identity.DER(want)...)), pkcs7(identity.DER(want)...)
	for name, file := range map[string]string{
		"clean":                  clean,
		"Windows":                "\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"),
		"PowerShell":             "\xff\xfe" + strings.Join(strings.Split(clean, ""), "\x00") + "\x00",
		"joined without newline": strings.ReplaceAll(clean, "-\n-", "--"),
		"indented in a mail":     "Here you are:\n> " + strings.ReplaceAll(clean, "\n", "\n>  \u00a0"),
		"PKCS #7":                string(p7),
		"PKCS #7 as PEM":         string(pem.EncodeToMemory(&pem.Block{Type: "PKCS7", Bytes: p7})),
		"PKCS #7 from Windows":   string(identity.PEM(p7)),
	} {
		if got, err := Certificates([]byte(file)); !slices.EqualFunc(got, want, (*x509.Certificate).Equal) {
			t.Errorf("%s: expected both, found %d, %v", name, len(got), err)
		}
	}
	if got, err := Certificates(want[0].Raw); len(got) != 1 {
		t.Errorf("DER: found %d, %v", len(got), err)
	}
}

func TestNoBlockIsSkipped(t *testing.T) {
	clean := string(identity.PEM(identity.DER(two())...))
	for file, want := range map[string]string{
		"":                     "found none",
		"<html>":               "found none",
		clean[:len(clean)-100]: "block 2 is cut short",
		clean[:200] + clean:    "block 1 is cut short",
		clean + string(identity.KeyPEM([]byte("secret"))): "block 3: expected CERTIFICATE, found PRIVATE KEY",
		string(identity.PEM([]byte("other"))):             "expected a certificate",
	} {
		if _, err := Certificates([]byte(file)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("expected %q, found %v", want, err)
		}
	}
}

func FuzzCertificates(f *testing.F) {
	f.Add(identity.PEM(identity.DER(two())...))
	f.Add(pkcs7(identity.DER(two())...))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got, err := Certificates(file); err == nil && len(got) == 0 {
			t.Error("expected a certificate or an error")
		}
	})
}
