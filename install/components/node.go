package components

import (
	"context"

	"k8s.io/client-go/kubernetes"

	"github.com/federator/federator/catalog/kubenames"
	"github.com/federator/federator/kube/installed"
)

// NodeObjects returns the objects of the DaemonSet that exist in a cluster, in the order in which to delete them.
func NodeObjects(ctx context.Context, client kubernetes.Interface, namespace string) ([]Object, error) {
	rbac := client.RbacV1()
	var getters []getter
	for _, name := range []string{installed.OldCNIDaemon, kubenames.NodeDaemon} {
		getters = append(getters,
			getterOf("DaemonSet", name, client.AppsV1().DaemonSets(kubenames.NodeDaemonNamespace)),
			getterOf("ClusterRoleBinding", name, rbac.ClusterRoleBindings()),
			getterOf("ClusterRole", name, rbac.ClusterRoles()),
			getterOf("ServiceAccount", name, client.CoreV1().ServiceAccounts(kubenames.NodeDaemonNamespace)))
	}
	return existing(ctx, append(getters,
		getterOf("RoleBinding", kubenames.NodeDaemon, rbac.RoleBindings(namespace)),
		getterOf("Role", kubenames.NodeDaemon, rbac.Roles(namespace)))...)
}
