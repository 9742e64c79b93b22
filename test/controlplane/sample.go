//go:build linux

package controlplane

import "context"

// SampleImage is the image of the manual's sample application, test/clusters/testdata/programs.yaml.
const SampleImage = "federator.test/debian:1"

// WriteSampleImage writes [SampleImage] as a tar that [Cluster.Load] takes. It needs Debian's apt.
func WriteSampleImage(ctx context.Context, tar string) error {
	return WriteDebianImage(ctx, tar, DebianImage{
		Names:    []string{SampleImage},
		Program:  "bin/dash",
		Packages: []string{"curl", "nginx", "postgresql", "redis-server", "tcpdump"},
		Omitted:  []string{"libllvm", "libz3", "perl", "libperl", "locales"},
	})
}
