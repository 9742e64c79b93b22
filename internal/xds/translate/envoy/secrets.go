package envoy

import "github.com/federator/federator/internal/xds/envoyprocess"

// DefaultSVID is the directory of a workload's certificate unless it is told another.
const DefaultSVID = envoyprocess.DefaultSVID

const SVIDSecret, BundleSecret = "svid", "bundle"

func SecretFile(name string) string { return "envoy-" + name + ".json" }
