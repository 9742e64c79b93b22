package identity

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// envelope is a signed [List] or [Lineage] on the wire and on disk.
type envelope struct {
	Format int    `json:"format"`
	List   []byte `json:"list"` // the exact bytes that are signed
	Signer KeyID  `json:"signer"`
	// Signature is ECDSA over SHA-256 of a domain separator, such as [domainList], and List, in ASN.1.
	Signature []byte `json:"signature"`
}

func (r *Root) signEnvelope(kind, separator string, content any) ([]byte, error) {
	payload, err := json.Marshal(content)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", kind, err)
	}
	sig, err := signDomain(separator, payload, r.key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kind, err)
	}
	signed, err := json.Marshal(envelope{Format: listFormat, List: payload, Signer: r.KeyID(), Signature: sig})
	if err == nil && len(signed) > maxList {
		err = fmt.Errorf("%s of %d bytes: expected at most %d", kind, len(signed), maxList)
	}
	return signed, err
}

// openEnvelope parses an envelope. The caller must verify the signature, because the key is part of the content.
func openEnvelope(kind string, signed []byte) (e envelope, err error) {
	if len(signed) > maxList {
		return e, fmt.Errorf("%s of %d bytes: expected at most %d", kind, len(signed), maxList)
	}
	if err := strictJSON(signed, &e); err != nil {
		return e, fmt.Errorf("%s: %w", kind, err)
	}
	if e.Format != listFormat {
		return e, fmt.Errorf("%s of format %d: this version of federator supports format %d; upgrade it", kind, e.Format, listFormat)
	}
	return e, nil
}

func strictJSON(b []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("decode: %w", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("decode: unexpected data after the JSON value")
	}
	return nil
}
