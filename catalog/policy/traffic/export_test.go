package traffic

import "slices"

// Capabilities returns the table of capabilities.
func Capabilities() []Capability { return slices.Clone(capabilities[:]) }
