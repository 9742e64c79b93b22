package objectapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature/apierror"
)

// StrictJSON reads one JSON value without unknown fields.
func StrictJSON(what string, spec []byte, into any) error {
	if len(spec) == 0 || len(spec) > catalog.MaxSpec {
		return apierror.Invalid("%s: expected 1 to %d bytes of JSON, found %d", what, catalog.MaxSpec, len(spec))
	}
	dec := json.NewDecoder(bytes.NewReader(spec))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return apierror.Invalid("%s: %v", what, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return apierror.Invalid("%s: expected one JSON value, found more data after it", what)
	}
	return nil
}
