//go:build e2e

package identities

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spiffe/go-spiffe/v2/svid/jwtsvid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/parallel"
)

const root = "../.."

func TestMain(m *testing.M) {
	parallel.Limit(8)
	world.Main(m)
}

// site is the machines of one test.
type site struct {
	*world.World
	t *testing.T
}

func newSite(t *testing.T) site {
	t.Helper()
	t.Parallel()
	return site{world.OnLoopback(t), t}
}

func (s site) path(name string) string { return filepath.Join(s.Dir, name) }

// says waits until a command prints something, and returns all that it printed.
func (s site) says(r *fleet.Replica, pattern string, args ...string) string {
	s.Helper()
	var result fleet.Result
	s.Await(fmt.Sprintf("%v on %s to say %s", args, r, pattern), func() error {
		if result = r.CLI(args...); result.Code != 0 && result.Code != 3 || !regexp.MustCompile(pattern).MatchString(result.Out) {
			return errors.New(result.Out + result.Err)
		}
		return nil
	})
	return result.Out
}

// fails waits until an error has some words.
func (s site) fails(words string, try func() error) {
	s.Helper()
	s.Await("an error with "+words, func() error {
		if err := try(); !strings.Contains(fmt.Sprint(err), words) {
			return fmt.Errorf("found %v", err)
		}
		return nil
	})
}

// oneRoot is what ca status prints once a rotation of the root is over.
const oneRoot = `IN\nroot +\w+ +active[^\n]*\n([├└│ ][^\n]*\n)+spare(?s:.*)waiting for: nobody`

// found founds a trust domain whose bundle is fetched each second.
func (s site) found(trustDomain, region string, flags ...string) *fleet.Replica {
	s.Helper()
	r := s.Place(region, region+"-0")
	s.Run(append([]string{"init", "--trust-domain", trustDomain, "--recovery-key-file", s.path(trustDomain + ".key")}, r.Placing()...)...).OK(s)
	r.Start(flags...)
	r.Ready()
	s.says(r, "", "ca", "set", "--refresh", "1s", "--yes")
	return r
}

func (s site) config(name, format string, args ...any) []string {
	return []string{"--config", s.Write(name+".yaml", fmt.Sprintf(format, args...))}
}

func (s site) start(name string, cmd *exec.Cmd) { s.Machine("workloads", name).Launch(name, cmd) }

// workload is this process as a client of one svid serve, through go-spiffe.
type workload struct {
	*workloadapi.Client
	site   site
	socket string
}

// serve gives this process the identity shop/NAME by an admin's word, or as the flags say.
func (s site) serve(r *fleet.Replica, name string, flags ...string) *workload {
	s.Helper()
	w := &workload{site: s, socket: s.path(name + ".sock")}
	if len(flags) == 0 {
		flags = []string{"--socket", r.Sock, "-f", s.Write(name+".yaml", fmt.Sprintf(`{kind: Workload, name: shop/%s, spec: {users: ["%d"]}}`, name, os.Geteuid()))}
	}
	s.start(name, s.Command(append([]string{"svid", "serve", "--listen", w.socket}, flags...)...))
	s.Await("the socket of "+name, world.Listening(w.socket))
	w.Client = must.Get(workloadapi.New(s.Context(), workloadapi.WithAddr("unix://"+w.socket)))
	s.Cleanup(func() { must.OK(s, w.Close()) })
	return w
}

func (w *workload) token(audience string) (token *jwtsvid.SVID) {
	w.site.Helper()
	w.site.Await("a token", func() (err error) {
		token, err = w.FetchJWTSVID(w.site.Context(), jwtsvid.Params{Audience: audience})
		return err
	})
	return token
}

// judges validates a token both ways: by the socket, and by the bundles that the socket hands out.
func (w *workload) judges(token *jwtsvid.SVID) error {
	if _, err := w.ValidateJWTSVID(w.site.Context(), token.Marshal(), token.Audience[0]); err != nil {
		return err
	}
	bundles, err := w.FetchJWTBundles(w.site.Context())
	if err == nil {
		_, err = jwtsvid.ParseAndValidate(token.Marshal(), bundles, token.Audience)
	}
	return err
}

// issue writes the files of shop/NAME, and returns where.
func (s site) issue(r *fleet.Replica, name string) string {
	s.Helper()
	s.says(r, "until", "svid", "issue", "shop/"+name, "--out", s.path(name))
	return s.path(name)
}

// tool runs another program in the site's directory.
func (s site) tool(name string, args ...string) string {
	s.Helper()
	out, err := s.command(name, args...).CombinedOutput()
	if err != nil {
		s.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return string(out)
}

func (s site) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = s.Dir, append(os.Environ(), "SOFTHSM2_CONF="+s.path("softhsm2.conf"))
	return cmd
}

// accepted verifies the files of a workload with OpenSSL and with Go, as one who knows only some roots.
func (s site) accepted(dir, roots string) error {
	svid := filepath.Join(dir, "svid.pem")
	if out, err := s.command("openssl", "verify", "-purpose", "sslclient", "-trusted", roots, "-untrusted", svid, svid).CombinedOutput(); err != nil {
		return fmt.Errorf("OpenSSL: %w: %s", err, out)
	}
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	o.Roots.AppendCertsFromPEM(must.Get(os.ReadFile(roots)))
	o.Intermediates.AppendCertsFromPEM(must.Get(os.ReadFile(svid)))
	_, err := must.Get(tls.LoadX509KeyPair(svid, filepath.Join(dir, "key.pem"))).Leaf.Verify(o)
	return err
}
