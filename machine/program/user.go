package program

import (
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/federator/federator/internal/host/accounts"
)

// AsUser returns the credential of USER or USER:GROUP, and env with that user's HOME, USER and LOGNAME.
func AsUser(text string, env []string) (*syscall.Credential, []string, error) {
	name, group, hasGroup := strings.Cut(text, ":")
	uid, err := accounts.UID(name)
	if err != nil {
		return nil, nil, err
	}
	if os.Geteuid() != 0 {
		return nil, nil, fmt.Errorf("only root can start a program as user %s", name)
	}
	credential := &syscall.Credential{Uid: uint32(uid)}
	env = Without(env, "HOME", "USER", "LOGNAME")
	account, err := user.LookupId(strconv.Itoa(uid))
	switch {
	case err == nil:
		env = append(env, "HOME="+account.HomeDir, "USER="+account.Username, "LOGNAME="+account.Username)
		credential.Groups = groupsOf(account)
		if !hasGroup {
			group = account.Gid
		}
	case !hasGroup:
		return nil, nil, fmt.Errorf("user %d is not in /etc/passwd, so its group is unknown; pass %[1]d:GROUP", uid)
	}
	gid, err := accounts.GID(group)
	credential.Gid = uint32(gid)
	return credential, env, err
}

// groupsOf returns no group if the groups cannot be read.
func groupsOf(account *user.User) (groups []uint32) {
	ids, _ := account.GroupIds()
	for _, id := range ids {
		if gid, err := strconv.ParseUint(id, 10, 32); err == nil {
			groups = append(groups, uint32(gid))
		}
	}
	return groups
}

// Without returns a copy of an environment without some variables.
func Without(env []string, names ...string) []string {
	return slices.DeleteFunc(append([]string{}, env...), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(names, name)
	})
}
