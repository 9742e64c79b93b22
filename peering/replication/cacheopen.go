package replication

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/files"
)

const (
	maxOpenAttempts = 3       // after this many crashes while opening, the file is renamed without being read
	maxDamagedFiles = 3       // damaged files that are kept
	maxFile         = 8 << 30 // bytes
)

// open opens and reads the file, and renames it if it is damaged.
//
// A damaged file can crash the process in a way that cannot be recovered. Attempts are
// therefore counted in a separate file. After three unfinished attempts, the cache is renamed
// without being read.
func (c *Cache) open() error {
	if c.countAttempt() > maxOpenAttempts {
		return c.replaceDamagedFile(nil, fmt.Errorf("the last %d attempts to read it crashed", maxOpenAttempts))
	}
	db, err := openFile(c.path)
	if files.NoRoom(err) {
		return c.continueWithoutFile(err)
	}
	if isEnvironmentError(err) {
		explained := files.Explain(filepath.Dir(c.path), c.path, err) // may be nil
		return errors.Join(cmp.Or(explained, err), c.clearAttempts())
	}
	if err != nil {
		return c.replaceDamagedFile(nil, err)
	}
	all, err := readAll(db)
	if err != nil {
		_ = recoverFaults(db.Close)
		return c.replaceDamagedFile(all, err)
	}
	c.db, c.loaded = db, all
	return c.clearAttempts()
}

// continueWithoutFile leaves it to a later write to create the file. A replica with a full disk must still answer queries.
func (c *Cache) continueWithoutFile(reason error) error {
	c.err = reason
	c.log.Warn("no disk space for the cache of imported regions; after a restart, this replica must fetch them again",
		"path", c.path, "error", reason)
	return c.clearAttempts()
}

// replaceDamagedFile renames the damaged file, and creates a new one with the intact regions.
func (c *Cache) replaceDamagedFile(intact []catalog.Snapshot, reason error) error {
	aside := c.path + ".damaged-" + c.now().UTC().Format("20060102T150405.000")
	if err := os.Rename(c.path, aside); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	c.log.Warn("the cache of imported regions is damaged; the file was set aside, and the missing data will be fetched again",
		"path", c.path, "aside", aside, "whole", len(intact), "error", reason)
	c.dropOldest()
	c.loaded = intact
	for _, s := range intact {
		c.Reset(s)
	}
	db, err := openFile(c.path)
	if files.NoRoom(err) {
		return c.continueWithoutFile(err)
	}
	if err != nil {
		return err
	}
	c.db = db
	if err := c.Flush(); err != nil && !files.NoRoom(err) {
		return err
	}
	return c.clearAttempts()
}

// dropOldest deletes the oldest damaged files. Their names sort by time.
func (c *Cache) dropOldest() {
	aside, _ := filepath.Glob(c.path + ".damaged-*")
	slices.Sort(aside)
	for ; len(aside) > maxDamagedFiles; aside = aside[1:] {
		_ = os.Remove(aside[0])
	}
}

// countAttempt increments and returns the count of attempts. If the count cannot be stored,
// the cache is read anyway, without protection against crashes.
func (c *Cache) countAttempt() int {
	b, err := os.ReadFile(c.attemptsPath())
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	n, _ := strconv.Atoi(strings.TrimSpace(string(b)))
	n = max(0, n) + 1
	if err := errors.Join(err, os.WriteFile(c.attemptsPath(), []byte(strconv.Itoa(n)), 0o600)); err != nil {
		c.log.Warn("cannot record the attempt to read the cache of imported regions", "path", c.attemptsPath(), "error", err)
	}
	return n
}

// clearAttempts records that the attempt has finished.
func (c *Cache) clearAttempts() error {
	if err := os.Remove(c.attemptsPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (c *Cache) attemptsPath() string { return c.path + ".opening" }

func openFile(path string) (db *bolt.DB, err error) {
	var file *os.File
	info, statErr := os.Stat(path)
	err = recoverFaults(func() error {
		db, err = bolt.Open(path, 0o600, &bolt.Options{
			Timeout:      time.Second,
			FreelistType: bolt.FreelistMapType,
			MaxSize:      maxFile,
			OpenFile: func(name string, flag int, mode os.FileMode) (*os.File, error) {
				var err error
				file, err = os.OpenFile(name, flag, mode)
				return file, err
			},
		})
		return err
	})
	if err != nil && file != nil {
		_ = file.Close() // releases the lock also after a panic
	}
	if files.NoRoom(err) && (statErr != nil || info.Size() == 0) {
		_ = os.Remove(path) // a partly created file would look damaged at the next start
	}
	return db, err
}

// isEnvironmentError reports whether an error is a lock timeout or a failed system call, and so does not indicate damage.
func isEnvironmentError(err error) bool {
	var errno syscall.Errno
	return errors.Is(err, berrors.ErrTimeout) || errors.As(err, &errno)
}
