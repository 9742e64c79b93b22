package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/miekg/pkcs11"
)

// maxOfLabel bounds the keys of one label that are tried.
const maxOfLabel = 16

var (
	errNoToken = errors.New("the token is not there")
	errPIN     = errors.New("the token refuses the PIN")
)

// key is a private key in an HSM. It is for one goroutine at a time.
type key struct {
	module, token, label, pin string
	public                    crypto.PublicKey
}

// session is logged in, and has found the key.
type session struct {
	*pkcs11.Ctx
	handle pkcs11.SessionHandle
	object pkcs11.ObjectHandle
	public crypto.PublicKey
}

// use loads the library and logs in anew each time. A root is signed once in months, and no session
// or handle survives an HSM that drops idle ones, restarts, or is plugged in again.
func (k *key) use(do func(*session) error) (err error) {
	s := &session{Ctx: pkcs11.New(k.module), public: k.public}
	if s.Ctx == nil {
		return fmt.Errorf("--module %s: expected a PKCS #11 library, found none that can be loaded", k.module)
	}
	defer s.Destroy()
	if err := s.Initialize(); err != nil {
		return fmt.Errorf("%w: %w", errNoToken, err)
	}
	defer s.Finalize() // which ends the session too
	slot, err := s.slot(k.token)
	if err != nil {
		return err
	}
	if s.handle, err = s.OpenSession(slot, pkcs11.CKF_SERIAL_SESSION); err != nil {
		return fmt.Errorf("%w: %w", errNoToken, err)
	}
	err = s.Login(s.handle, pkcs11.CKU_USER, k.pin)
	if errors.Is(err, pkcs11.Error(pkcs11.CKR_PIN_INCORRECT)) || errors.Is(err, pkcs11.Error(pkcs11.CKR_PIN_LEN_RANGE)) {
		return fmt.Errorf("%w; see --pin-file. It is not tried again, since that would lock the token", errPIN)
	} else if err != nil {
		return fmt.Errorf("log in to the token %q: %w", k.token, err)
	}
	if err := s.find(k.label); err != nil {
		return err
	}
	return do(s)
}

// slot goes by the label, since the numbers of slots change. It takes none of two, lest the PIN go to the wrong one.
func (s *session) slot(token string) (uint, error) {
	slots, err := s.GetSlotList(true)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errNoToken, err)
	}
	var others []string
	slots = slices.DeleteFunc(slots, func(slot uint) bool {
		info, _ := s.GetTokenInfo(slot) // one that cannot be asked has no label
		if info.Label != "" {
			others = append(others, info.Label)
		}
		return info.Label != token
	})
	switch len(slots) {
	case 0:
		return 0, fmt.Errorf("%w: expected one with the label %q, found %q", errNoToken, token, others)
	case 1:
		return slots[0], nil
	}
	return 0, fmt.Errorf("expected one token with the label %q, found %d; give them labels of their own", token, len(slots))
}

// find takes the key of the label whose signature the certificate verifies. Neither label nor id is
// unique, and a private key of a curve does not tell its public half.
func (s *session) find(label string) error {
	err := s.FindObjectsInit(s.handle, []*pkcs11.Attribute{pkcs11.NewAttribute(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY), pkcs11.NewAttribute(pkcs11.CKA_LABEL, label)})
	if err != nil {
		return err
	}
	all, _, err := s.FindObjects(s.handle, maxOfLabel)
	if err := errors.Join(err, s.FindObjectsFinal(s.handle)); err != nil {
		return err
	}
	var matches []pkcs11.ObjectHandle
	digest := make([]byte, crypto.SHA256.Size())
	rand.Read(digest)
	for _, s.object = range all {
		if _, err := s.sign(digest, crypto.SHA256); err == nil {
			matches = append(matches, s.object)
		}
	}
	switch len(matches) {
	case 0:
		return fmt.Errorf("expected the key of the certificate under the label %q, found %d others; see --key and --certificate, and whether the key may sign", label, len(all))
	case 1:
		s.object = matches[0]
		return nil
	}
	return fmt.Errorf("expected the key of the certificate once under the label %q, found it %d times; give the copies another label", label, len(matches))
}

// hashes have the object identifiers of RFC 8017, B.1.
var hashes = map[crypto.Hash]asn1.ObjectIdentifier{
	crypto.SHA256: {2, 16, 840, 1, 101, 3, 4, 2, 1}, crypto.SHA384: {2, 16, 840, 1, 101, 3, 4, 2, 2}, crypto.SHA512: {2, 16, 840, 1, 101, 3, 4, 2, 3},
}

// sign returns a signature as X.509 has it, after verifying it.
func (s *session) sign(digest []byte, hash crypto.Hash) ([]byte, error) {
	switch public := s.public.(type) {
	case *rsa.PublicKey:
		info, err := asn1.Marshal(struct {
			Algorithm pkix.AlgorithmIdentifier
			Digest    []byte
		}{pkix.AlgorithmIdentifier{Algorithm: hashes[hash], Parameters: asn1.NullRawValue}, digest})
		if err != nil {
			return nil, err
		}
		signature, err := s.raw(pkcs11.CKM_RSA_PKCS, info)
		if err != nil {
			return nil, err
		}
		return signature, rsa.VerifyPKCS1v15(public, hash, digest, signature)
	case *ecdsa.PublicKey:
		both, err := s.raw(pkcs11.CKM_ECDSA, digest)
		if err != nil {
			return nil, err
		}
		pair := struct{ R, S *big.Int }{new(big.Int).SetBytes(both[:len(both)/2]), new(big.Int).SetBytes(both[len(both)/2:])}
		if !ecdsa.Verify(public, digest, pair.R, pair.S) {
			return nil, errors.New("the signature is of another key")
		}
		return asn1.Marshal(pair)
	}
	return nil, fmt.Errorf("expected a key of RSA or ECDSA, found %T", s.public)
}

func (s *session) raw(mechanism uint, data []byte) ([]byte, error) {
	if err := s.SignInit(s.handle, []*pkcs11.Mechanism{pkcs11.NewMechanism(mechanism, nil)}, s.object); err != nil {
		return nil, err
	}
	return s.Sign(s.handle, data)
}
