package yamlfile

import (
	"bytes"
	"encoding/json"
	"strings"
)

// UnescapeSlashes replaces \/ with / if data is JSON. Some tools write every slash that way, and the
// YAML library rejects it.
func UnescapeSlashes(data []byte) []byte {
	if !bytes.Contains(data, []byte(`\/`)) || !json.Valid(bytes.TrimPrefix(data, []byte("\ufeff"))) {
		return data
	}
	return []byte(strings.NewReplacer(`\\`, `\\`, `\/`, `/`).Replace(string(data)))
}
