package identity

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
)

// Domain separators prevent a signature for one purpose from being accepted for another.
const (
	domainProof      = "federator proof of unsealing v1\x00"
	domainList       = "federator trust list v1\x00"
	domainLineage    = "federator lineage v1\x00"
	domainSuccession = "federator succession v1\x00"
)

// Statement is a kind of message that is signed with a key of the trust domain. Its value is its domain separator.
type Statement string

const (
	// NextKey is the SubjectPublicKeyInfo of a replica's next key, signed with its present one.
	NextKey Statement = "federator next key v1\x00"
	// RegionReport is a region's acknowledgement of key rotations.
	RegionReport Statement = "federator region report v1\x00"
	// ObjectVersion is one version of a federation-wide object.
	ObjectVersion Statement = "federator object version v1\x00"
	// WorkloadCall is a workload's request, signed with the key of its certificate.
	WorkloadCall Statement = "federator workload call v1\x00"
	// MachineRequest is a machine's request for a certificate, signed with its key on record.
	MachineRequest Statement = "federator machine request v1\x00"
)

// Sign signs a message of this kind.
func (s Statement) Sign(message []byte, key crypto.Signer) ([]byte, error) {
	return signDomain(string(s), message, key)
}

// SignedBy checks a signature against a SubjectPublicKeyInfo.
func (s Statement) SignedBy(message, signature, spki []byte) bool {
	key, err := x509.ParsePKIXPublicKey(spki)
	return err == nil && verifyDomain(string(s), message, signature, key)
}

// Nonce sizes in bytes that proofs accept.
const (
	minNonce = 16
	maxNonce = 256
)

// ProveUnseal shows that a replica that is to become a Raft voter could decrypt its region's CA
// key, by signing the leader's nonce (16 to 256 random bytes) with it.
func ProveUnseal(nonce []byte, key crypto.Signer) ([]byte, error) {
	if err := checkNonce(nonce); err != nil {
		return nil, err
	}
	return signDomain(domainProof, nonce, key)
}

// CheckProof verifies the result of [ProveUnseal]. The caller must have generated the nonce, and must not reuse it.
func CheckProof(nonce, proof []byte, intermediate *x509.Certificate) error {
	if err := checkNonce(nonce); err != nil {
		return err
	}
	if !verifyDomain(domainProof, nonce, proof, intermediate.PublicKey) {
		return errors.New("proof of unsealing: not signed with the intermediate's key: " +
			"the candidate cannot unseal it; seal it to the candidate's recipient again")
	}
	return nil
}

func checkNonce(nonce []byte) error {
	if len(nonce) < minNonce || len(nonce) > maxNonce {
		return fmt.Errorf("nonce of %d bytes: expected %d to %d", len(nonce), minNonce, maxNonce)
	}
	return nil
}

func signDomain(domain string, message []byte, key crypto.Signer) ([]byte, error) {
	digest := domainDigest(domain, message)
	sig, err := key.Sign(rand.Reader, digest[:], crypto.SHA256)
	if err != nil {
		return nil, fmt.Errorf("sign: %w", err)
	}
	return sig, nil
}

func verifyDomain(domain string, message, sig []byte, pub crypto.PublicKey) bool {
	ec, ok := pub.(*ecdsa.PublicKey)
	digest := domainDigest(domain, message)
	return ok && ecdsa.VerifyASN1(ec, digest[:], sig)
}

func domainDigest(domain string, message []byte) [sha256.Size]byte {
	return sha256.Sum256(append([]byte(domain), message...))
}
