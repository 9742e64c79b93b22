package version

import "cmp"

// image is set for a published release, with the linker's -X flag.
var image string

// Image returns the container image that this build installs by default. Unless the build was published, that is the
// name which "make image" gives it. Its domain never resolves (RFC 6761), so a cluster can only run an imported copy.
func Image() string { return cmp.Or(image, "federator.invalid/federator:dev") }
