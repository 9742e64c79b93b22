//go:build linux

package controlplane

import (
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// ForWatches returns a client whose requests last until their context ends. The usual
// clients end every request after half a minute, and a watch with it.
func ForWatches(config *rest.Config) (kubernetes.Interface, error) {
	config = rest.CopyConfig(config)
	config.Timeout = 0
	return kubernetes.NewForConfig(config)
}
