package capture

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/google/nftables"
)

// tableName is the name of the table in the family inet.
const tableName = "federator"

// Install captures the connections of a network namespace. It replaces an earlier table in one transaction, so open
// connections stay open and none escapes. It requires CAP_NET_ADMIN, and CAP_SYS_ADMIN to enter another namespace.
func Install(c Config) error {
	err := c.Validate()
	if err != nil {
		return err
	}
	// A transaction that fails changes nothing, so the kernel is simply offered less each time. [Gaps] tells what is lost.
	for _, kernel := range fallbacks() {
		if err = install(c, kernel); err == nil {
			return nil
		}
	}
	return explain("writing", err)
}

func install(c Config, kernel features) error {
	return transact(c.Namespace, func(conn *nftables.Conn) error {
		table := conn.AddTable(deleteTable(conn, tableName))
		return (&ruleset{conn: conn, table: table, user: c.User}).write(c, kernel)
	})
}

// Present reports whether a network namespace is captured. It requires the same privileges as [Install].
func Present(namespace string) (present bool, err error) {
	err = transact(namespace, func(conn *nftables.Conn) error {
		tables, err := conn.ListTablesOfFamily(nftables.TableFamilyINet)
		present = slices.ContainsFunc(tables, func(t *nftables.Table) bool { return t.Name == tableName })
		return err
	})
	return present, explain("reading", err)
}

// deleteTable adds the table first, because deleting one that does not exist would fail the transaction.
func deleteTable(conn *nftables.Conn, name string) *nftables.Table {
	table := conn.AddTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: name})
	conn.DelTable(table)
	return table
}

func transact(namespace string, change func(*nftables.Conn) error) error {
	options := []nftables.ConnOption{nftables.WithSockOptions(prepareSocket)}
	if namespace != "" {
		file, err := os.Open(namespace)
		if err != nil {
			return err
		}
		defer file.Close()
		options = append(options, nftables.WithNetNSFd(int(file.Fd())))
	}
	conn, err := nftables.New(options...)
	if err != nil {
		return err
	}
	if err := change(conn); err != nil {
		return err
	}
	return conn.Flush()
}

func explain(doing string, err error) error {
	var path *os.PathError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &path):
		return fmt.Errorf("opening the network namespace: %w", err)
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%s the nftables table %s: %w; run as root with the capability NET_ADMIN", doing, tableName, err)
	}
	return fmt.Errorf("%s the nftables table %s: %.300s; this requires Linux 5.4 or later with the modules "+
		"nf_tables, nft_ct, nft_nat, nft_redir and nft_reject_inet", doing, tableName, err)
}
