package capture

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/google/nftables"
)

// programTable starts the name of a program's lasting table, which ends with its slot.
const programTable = "federator_mesh_"

// ProgramCapture keeps the rules of one program in the caller's network namespace. It requires CAP_NET_ADMIN.
// The zero value has written nothing yet.
//
// The rules are in two tables, because no single one survives everything. The kernel lets no other process change or flush the
// owned table, but removes it when this process ends. The lasting table stays then, and keeps the program's survivors captured.
type ProgramCapture struct {
	// owner is the socket that owns a table, and generation counts these tables.
	owner      *nftables.Conn
	generation int
	// lasting is the name of the other table, and written its content when it was written.
	lasting string
	written []byte
}

// Install writes the rules, or replaces them. No connection escapes meanwhile.
func (c *ProgramCapture) Install(p Program) error {
	err := Config{ExcludeOutboundPorts: p.ExcludeOutboundPorts, ExcludeOutboundNetworks: p.ExcludeOutboundNetworks}.Validate()
	if err != nil {
		return err
	}
	rules := programRules{Program: p, hashed: true, zoned: true, firstEphemeralPort: firstEphemeralPort()}
	if err = c.writeLasting(rules); err != nil { // the kernel may lack nft_hash
		rules.hashed = false
		err = c.writeLasting(rules)
	}
	if err != nil {
		return explainProgram("writing", err)
	}
	if err = c.writeOwned(rules); err != nil { // the kernel may lack CONFIG_NF_CONNTRACK_ZONES
		rules.zoned = false
		err = c.writeOwned(rules)
	}
	return explainProgram("writing", err)
}

func (c *ProgramCapture) writeLasting(rules programRules) (err error) {
	c.lasting = programTable + strconv.Itoa(rules.Slot)
	c.written = nil
	err = transact("", func(conn *nftables.Conn) error {
		rules.ruleset = ruleset{conn: conn, table: conn.AddTable(deleteTable(conn, c.lasting))}
		return rules.write()
	})
	if err == nil {
		c.written, err = contentOf(c.lasting)
	}
	return err
}

func (c *ProgramCapture) writeOwned(rules programRules) error {
	// The name ends with a space, which nft prints without quotes. So a saved ruleset names another table than this one, which it
	// may not change. That table is owned by the nft that loads the file, and vanishes with it.
	c.generation++
	owner, table, err := newOwnedTable(fmt.Sprintf("federator_owned_%d_%d ", rules.Slot, c.generation))
	if err != nil {
		return err
	}
	rules.ruleset = ruleset{conn: owner, table: table}
	rules.owned = true
	if err = rules.write(); err == nil {
		err = owner.Flush()
	}
	if err != nil {
		return errors.Join(err, owner.CloseLasting())
	}
	c.Close()
	c.owner = owner
	return nil
}

// Intact reports whether the lasting table is still as it was written.
func (c *ProgramCapture) Intact() (bool, error) {
	now, err := contentOf(c.lasting)
	return len(now) > 0 && bytes.Equal(now, c.written), explainProgram("reading", err)
}

// Close removes the owned table. [RemoveProgram] removes the lasting one.
func (c *ProgramCapture) Close() {
	if c.owner != nil {
		_ = c.owner.CloseLasting() // it has nothing left to send
	}
}

// firstEphemeralPort returns the lowest port that the kernel chooses for an outbound connection.
func firstEphemeralPort() uint16 {
	first := uint16(32768)
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range") // it also applies to IPv6
	_, _ = fmt.Sscan(string(text), &first)                           // after an error the default stays
	return first
}

// RemoveProgram removes the lasting table of a slot, if there is one.
func RemoveProgram(slot int) error {
	err := transact("", func(conn *nftables.Conn) error {
		deleteTable(conn, programTable+strconv.Itoa(slot))
		return nil
	})
	return explainProgram("removing", err)
}

// ProgramSlots returns the slots that have a table.
func ProgramSlots() (slots []int, err error) {
	err = transact("", func(conn *nftables.Conn) error {
		tables, err := conn.ListTablesOfFamily(nftables.TableFamilyINet)
		for _, t := range tables {
			number, ours := strings.CutPrefix(t.Name, programTable)
			if slot, err := strconv.Atoi(number); ours && err == nil {
				slots = append(slots, slot)
			}
		}
		return err
	})
	return slots, explainProgram("reading", err)
}

func explainProgram(doing string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return fmt.Errorf("%s nftables rules: %w; run as root with the capability NET_ADMIN", doing, err)
	}
	return fmt.Errorf("%s nftables rules: %.300s; this requires Linux 5.15 or later with the modules "+
		"nf_tables, nft_ct, nft_nat, nft_redir, nft_fib_inet, nft_socket and nft_reject_inet", doing, err)
}
