package laptop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	mcs "sigs.k8s.io/mcs-api/pkg/client/clientset/versioned"

	"github.com/federator/federator/catalog/kubenames"
)

// DefaultNamespace is the default namespace of an installation.
const DefaultNamespace = kubenames.DefaultNamespace

const (
	// requestTimeout bounds one request to an API server.
	requestTimeout = 30 * time.Second
	// queriesPerSecond and queryBurst limit a command's requests to one API server.
	queriesPerSecond = 50
	queryBurst       = 100
)

// Access selects a cluster.
type Access struct {
	// Kubeconfig is a kubeconfig file. If it is empty, the files in KUBECONFIG or the one in the home directory are used, as
	// in kubectl.
	Kubeconfig string
	// KubeconfigData, if not empty, is used instead of reading Kubeconfig.
	KubeconfigData string
	// Context is a context in the kubeconfig. It is required, because the current context can
	// be changed from another terminal.
	Context string
	// Namespace is where federator is in that cluster. Empty means DefaultNamespace.
	Namespace string
	// Build is the version of this program, for the server's audit log.
	Build string
}

// Cluster holds the clients with which the command line reaches the cluster of one kubeconfig context.
type Cluster struct {
	Context, Namespace string
	Core               kubernetes.Interface
	MCS                mcs.Interface
	Dynamic            dynamic.Interface
	Config             *rest.Config
	// Exec runs a program in a pod's federator container, and waits for it to exit. Tests without nodes replace it.
	Exec func(ctx context.Context, pod string, argv []string, stdio Stdio) error
}

// Stdio are the streams of a program that runs in a pod.
type Stdio struct {
	In       io.Reader
	Out, Err io.Writer
}

// Open makes the clients of a cluster. It does not contact the API server.
func Open(a Access) (*Cluster, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = a.Kubeconfig
	load := rules.Load
	if a.KubeconfigData != "" {
		rules.ExplicitPath = os.DevNull // refreshed credentials are not saved
		load = func() (*clientcmdapi.Config, error) { return clientcmd.Load([]byte(a.KubeconfigData)) }
	}
	file, err := load()
	where := cmp.Or(a.Kubeconfig, "KUBECONFIG or ~/.kube/config")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("there is no kubeconfig file %s; pass another file with --kubeconfig", where)
	}
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", where, err)
	}
	if _, ok := file.Contexts[a.Context]; !ok {
		known := slices.Sorted(maps.Keys(file.Contexts))
		return nil, fmt.Errorf("the kubeconfig (%s) has no context %q; it has %s", where, a.Context, cmp.Or(strings.Join(known, ", "), "none"))
	}
	config, err := clientcmd.NewNonInteractiveClientConfig(*file, a.Context, &clientcmd.ConfigOverrides{}, rules).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("context %s: %w", a.Context, err)
	}
	config.UserAgent = "federator/" + cmp.Or(a.Build, "unknown")
	config.Timeout = requestTimeout
	config.QPS, config.Burst = queriesPerSecond, queryBurst
	config.WarningHandler = rest.NoWarnings{} // warnings would be mixed into the command's output
	return New(config, a)
}

// New is like Open, for an existing client configuration.
func New(config *rest.Config, a Access) (*Cluster, error) {
	c := &Cluster{Context: a.Context, Namespace: cmp.Or(a.Namespace, DefaultNamespace), Config: config}
	var errs [3]error
	c.Core, errs[0] = kubernetes.NewForConfig(config)
	c.MCS, errs[1] = mcs.NewForConfig(config)
	c.Dynamic, errs[2] = dynamic.NewForConfig(config)
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fmt.Errorf("context %s: %w", a.Context, err)
	}
	c.Exec = c.exec
	return c, nil
}
