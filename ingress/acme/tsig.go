package acme

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"

	"github.com/miekg/dns"

	"github.com/federator/federator/catalog/policy/publiczone"
)

// signer computes the MACs of RFC 8945 with the secret that it finds for the name of a key.
type signer func(name string) []byte

var algorithms = map[string]func() hash.Hash{dns.HmacSHA256: sha256.New, dns.HmacSHA384: sha512.New384, dns.HmacSHA512: sha512.New}

// Generate implements [dns.TsigProvider].
func (secretOf signer) Generate(message []byte, t *dns.TSIG) ([]byte, error) {
	secret := secretOf(publiczone.Canonical(t.Hdr.Name))
	algorithm := algorithms[dns.CanonicalName(t.Algorithm)]
	switch {
	case secret == nil:
		return nil, dns.ErrSecret
	case algorithm == nil:
		return nil, dns.ErrKeyAlg
	}
	mac := hmac.New(algorithm, secret)
	mac.Write(message)
	return mac.Sum(nil), nil
}

// Verify implements [dns.TsigProvider]. It accepts no truncated MAC.
func (secretOf signer) Verify(message []byte, t *dns.TSIG) error {
	expected, err := secretOf.Generate(message, t)
	if err != nil {
		return err
	}
	if found, err := hex.DecodeString(t.MAC); err != nil || !hmac.Equal(expected, found) {
		return dns.ErrSig
	}
	return nil
}

// tsigFailure returns the error code of a TSIG record that was not accepted, and what its sender must correct.
func tsigFailure(err error) (code uint16, reason string) {
	switch err {
	case dns.ErrSecret:
		return dns.RcodeBadKey, "the region has no such key"
	case dns.ErrKeyAlg:
		return dns.RcodeBadKey, "expected the algorithm HMAC-SHA256, HMAC-SHA384 or HMAC-SHA512; clients default to HMAC-MD5"
	case dns.ErrTime:
		return dns.RcodeBadTime, "the clocks of the client and the replica differ by too much"
	}
	return dns.RcodeBadSig, "the signature is wrong; compare the client's secret with that of the key"
}

// reportClock moves the replica's time into the other data of a response, which then has the time of the request.
// A client can thus verify it with its own clock (RFC 8945, section 5.2.3).
func reportClock(response, request *dns.TSIG) {
	response.OtherLen = 6
	response.OtherData = fmt.Sprintf("%012x", response.TimeSigned)
	response.TimeSigned = request.TimeSigned
	response.Fudge = request.Fudge
}
