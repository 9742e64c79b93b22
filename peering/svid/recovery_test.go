package svid

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/test/support/must"
)

// runInBackground runs a keeper until the test ends.
func runInBackground(t *testing.T, k *Keeper) {
	done := make(chan error, 1)
	go func() { done <- k.Run(t.Context()) }()
	t.Cleanup(func() { must.OK(t, <-done) })
	synctest.Wait()
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// The certificate lasts an hour. Renewal fails from minute 30, and is overdue from minute 40, when a third of the lifetime is left.
func TestCheckFailsWhenRenewalIsOverdue(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		runInBackground(t, a.keeper(dir))
		a.failuresLeft.Store(1000) // every renewal fails from now on
		advance(35 * time.Minute)
		if _, err := Check(dir, time.Now()); err != nil || !strings.Contains(RenewalFailure(dir), errUnavailable.Error()) {
			t.Errorf("expected only a warning during a short outage, found %v and %q", err, RenewalFailure(dir))
		}
		advance(6 * time.Minute)
		_, err := Check(dir, time.Now())
		if !strings.Contains(fmt.Sprint(err), "overdue") || !strings.Contains(fmt.Sprint(err), errUnavailable.Error()) {
			t.Errorf("expected a failure that names the cause, found %v", err)
		}
		if _, err := (CheckOptions{MinRemaining: new(time.Duration)}).Check(dir, time.Now()); err != nil {
			t.Errorf("expected the check to pass if MinRemaining is zero, found %v", err)
		}
		a.failuresLeft.Store(0)
		advance(2 * time.Minute)
		if _, err := Check(dir, time.Now()); err != nil || RenewalFailure(dir) != "" {
			t.Errorf("after the outage: expected no error and no warning, found %v and %q", err, RenewalFailure(dir))
		}
	})
}

// Each case writes a certificate that lasts an hour, and then damages a file or shifts the time of the check by after.
func TestCheckFailsWhenTheFilesCannotWork(t *testing.T) {
	otherRoot := identity.PEM(newAuthority(t).ca.Root.Raw)
	for name, tt := range map[string]struct {
		change func(dir string) error
		after  time.Duration
		want   string
	}{
		"nothing renews": {after: 59 * time.Minute, want: "overdue"},
		"not valid yet":  {after: -time.Hour, want: "not yet valid"},
		"no bundle":      {change: func(dir string) error { return os.Remove(filepath.Join(dir, BundleFile)) }, want: "missing or empty"},
		"empty store": {
			change: func(dir string) error { return os.Truncate(filepath.Join(dir, KeyStoreFile), 0) },
			want:   "missing or empty",
		},
		"another bundle": {
			change: func(dir string) error { return os.WriteFile(filepath.Join(dir, BundleFile), otherRoot, publicMode) },
			want:   "does not verify",
		},
	} {
		k := newAuthority(t).keeper(t.TempDir())
		k.Format.PKCS12 = true
		_, err := k.Once(t.Context())
		must.OK(t, err)
		if tt.change != nil {
			must.OK(t, tt.change(k.Dir))
		}
		if _, err := Check(k.Dir, time.Now().Add(tt.after)); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: expected %q, found %v", name, tt.want, err)
		}
	}
}

// A renewal under the same root must keep the content, inode and modification time of the bundle files. A new authority has
// another root, which must change them.
func TestBundleFilesChangeOnlyWithTheRoots(t *testing.T) {
	dir := t.TempDir()
	type snapshot struct {
		info    os.FileInfo
		content []byte
	}
	renew := func(a *authority) map[string]snapshot {
		k, found := a.keeper(dir), map[string]snapshot{}
		k.Format.PKCS12 = true
		_, err := k.Once(t.Context())
		must.OK(t, err)
		for _, name := range []string{BundleFile, TrustStoreFile} {
			info, err := os.Stat(filepath.Join(dir, name))
			must.OK(t, err)
			content, err := os.ReadFile(filepath.Join(dir, name))
			must.OK(t, err)
			found[name] = snapshot{info, content}
		}
		return found
	}
	a := newAuthority(t)
	first := renew(a)
	renew(a)
	third := renew(a) // this removes the directory of the first version
	rotated := renew(newAuthority(t))
	for name, was := range first {
		if is := third[name]; !bytes.Equal(was.content, is.content) || !os.SameFile(was.info, is.info) ||
			!was.info.ModTime().Equal(is.info.ModTime()) {
			t.Errorf("%s changed although the roots are the same", name)
		}
		if bytes.Equal(was.content, rotated[name].content) {
			t.Errorf("%s did not change with the roots", name)
		}
	}
}

// The existing directory must keep its unusual mode, and all that the keeper creates must ignore the strict umask.
func TestModesDoNotDependOnTheUmask(t *testing.T) {
	top := t.TempDir()
	must.OK(t, os.Chmod(top, 0o710))
	defer syscall.Umask(syscall.Umask(0o077))
	k := newAuthority(t).keeper(filepath.Join(top, "a", "b"))
	k.Format.PKCS12 = true
	_, err := k.Once(t.Context())
	must.OK(t, err)
	for name, want := range map[string]os.FileMode{
		".": 0o710, "a": 0o755, "a/b": 0o755, "a/b/..data": 0o755,
		"a/b/svid.pem": publicMode, "a/b/bundle.pem": publicMode, "a/b/bundle.p12": publicMode,
		"a/b/key.pem": secretMode, "a/b/svid.p12": secretMode,
	} {
		info, err := os.Stat(filepath.Join(top, name))
		must.OK(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s: expected mode %o, found %o", name, want, info.Mode().Perm())
		}
	}
}

func TestRemovedFilesAreReplacedLongBeforeTheNextRenewal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "out")
	synctest.Test(t, func(t *testing.T) {
		runInBackground(t, newAuthority(t).keeper(dir))
		for _, path := range []string{dir, filepath.Join(dir, BundleFile), filepath.Join(dir, currentLink)} {
			must.OK(t, os.RemoveAll(path))
			advance(pollInterval)
			if _, err := Check(dir, time.Now()); err != nil {
				t.Errorf("after the removal of %s: %v", path, err)
			}
		}
	})
}

// A file blocks the output directory for an hour. The only certificate must be the one requested after that.
func TestKeeperRequestsNothingThatItCannotStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "out")
	must.OK(t, os.WriteFile(dir, nil, secretMode))
	synctest.Test(t, func(t *testing.T) {
		a := newAuthority(t)
		k := a.keeper(dir)
		k.Retryable = func(error) bool { return true }
		runInBackground(t, k)
		advance(time.Hour)
		must.OK(t, os.Remove(dir))
		advance(10 * time.Second)
		if a.issued.Load() != 1 {
			t.Errorf("expected one certificate, found %d", a.issued.Load())
		}
	})
}

// The issuer's clock is 15 days ahead, so it signs a certificate that is not valid yet. Within seconds after the clock is
// corrected, the keeper must have replaced it, without waiting for the regular renewal.
func TestCertificateThatIsNotValidYetIsReplacedSoon(t *testing.T) {
	for name, tt := range map[string]struct{ sharedClock, foundAtStart, workloadAPI bool }{
		"the signer's clock was ahead":          {},
		"the clock of both was ahead":           {sharedClock: true},
		"it is in the directory at start":       {foundAtStart: true},
		"the Workload API holds it, not a file": {sharedClock: true, workloadAPI: true},
	} {
		dir := t.TempDir()
		synctest.Test(t, func(t *testing.T) {
			a := newAuthority(t)
			a.ahead.Store(int64(15 * 24 * time.Hour))
			k := a.keeper(dir)
			if tt.sharedClock {
				k.Now = a.now
			}
			if tt.workloadAPI {
				k.Take = func(b Bundle) error { return Write(dir, b) }
			}
			if tt.foundAtStart {
				_, err := k.Once(t.Context())
				must.OK(t, err)
				a.ahead.Store(0)
			}
			runInBackground(t, k)
			advance(10 * time.Second)
			a.ahead.Store(0)
			advance(20 * time.Second)
			if _, err := Check(dir, time.Now()); err != nil {
				t.Errorf("%s: expected a valid certificate, found %v", name, err)
			}
		})
	}
}

func TestLookupThatHangsLeavesTimeForOtherAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		hang := func(ctx context.Context, _ string) ([]string, error) { <-ctx.Done(); return nil, ctx.Err() }
		noShuffle := func(int, func(int, int)) {}
		got, err := Agents(ctx, hang, noShuffle, []string{"peers.svc:7443", "192.0.2.1:7443"})
		if err != nil || len(got) != 1 || ctx.Err() != nil {
			t.Errorf("expected the literal address before the deadline, found %v, %v, and for the context %v", got, err, ctx.Err())
		}
	})
}
