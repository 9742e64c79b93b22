// Package controlplane gives tests real Kubernetes: as many clusters as they
// ask for, each an etcd, a kube-apiserver, a kube-controller-manager and a
// kube-scheduler, and, with [Options.Nodes], a node with containerd, kubelet and
// kube-proxy that runs pods. Nothing comes from an image registry.
//
//	func TestSomething(t *testing.T) {
//		w := controlplane.Need(t, controlplane.Options{Clusters: []string{"us-west", "eu-central"}})
//		west := w.Cluster("us-west")
//		_, err := west.Clients.Core.CoreV1().Services("default").List(ctx, metav1.ListOptions{})
//		...
//	}
//
// [Need] fails the test where it cannot run, so such tests have the build tag e2e. It removes the world after the test
// and, if the test failed, shows the last lines of each program's log. [Start] is for a world that tests share.
//
// # What it needs
//
// Linux, root, a writable cgroup v1 or v2 (with [Options.Nodes]) and Go. The programs of Kubernetes
// and etcd are built from the modules in tools/, once, into
// os.UserCacheDir()/federator/controlplane: make controlplane does it, which takes
// a quarter of an hour. A test that finds Kubernetes missing installs an older release with
// micromamba, or else builds it, and then easily outlasts its timeout. Nodes also need the Debian packages containerd, runc
// and containernetworking-plugins; the errors say so.
//
// # What it looks like
//
// Control planes are processes of the machine, on fixed ports that belong to the
// world's number, which they keep across restarts. Without nodes they listen on
// the loopback. With nodes:
//
//	this machine  10.W.0.1/24   API servers, the tests
//	     |  veth fcpW
//	   bridge, in a network namespace without a name
//	     |  veth                 |                     |
//	  node us-west 10.W.0.11   eu-central 10.W.0.12   asia-east 10.W.0.13
//	  pods 10.W.32.0/19        pods 10.W.64.0/19      pods 10.W.96.0/19
//	  services 10.96.0.0/16    services 10.97.0.0/16  services 10.98.0.0/16
//
// W is 160 plus the world's number. Pods reach pods of every cluster, without
// translation, and so does the test itself; service addresses mean something on
// their own cluster's node only. A node is a process in namespaces of its own
// (process ids, mounts, network, cgroups), so that ending it ends all that runs on
// it.
//
// A node runs kube-proxy in its nftables mode, so that service addresses work in
// pods. It has the image [WorkloadImage], takes others by [Cluster.Load], and has
// eight volumes of the default storage class. With [Options.DNS] pods resolve names
// by CoreDNS. There is no way out of the network of the nodes but to this machine.
//
// [Options.LoadBalancers] adds a network namespace at 10.W.0.2, which forwards the
// addresses 10.W.1.0/24 of the first cluster, 10.W.2.0/24 of the second, and so on, to
// node ports. [Options.SeparateNetworks] removes the routes between the clusters' pods.
//
// # Providers
//
// By default a cluster resembles one of kubeadm. [Options.Profiles] imitates the ways in which [EKS], [AKS], [GKE],
// [OpenShift] and [RKE2] differ from that, according to their documentation. None of their software runs here. A
// [Profile] can also add a second node, and enforce NetworkPolicies.
//
// # What is left behind
//
// Nothing. Processes are killed by the kernel when the test process is gone,
// however it went; mounts, bridges, links and network namespaces go with them.
// Directories and cgroups, which can be left by a SIGKILL, are removed by the next
// [Start] or [Reap]: each world holds a lock, and notes what it made.
//
// # Faults
//
// [Cluster.StopAPIServer], [Cluster.FreezeEtcd],
// [Cluster.KillContainer], [Cluster.Filter], [World.Cut], [Cluster.SnapshotEtcd], [Cluster.RestoreEtcd],
// [Cluster.Rebuild], [Cluster.SetBalancers], [Cluster.MoveBalancer],
// and what undoes them.
//
// The package and what uses it is built on Linux only: such files begin with
// //go:build linux.
package controlplane
