//go:build e2e

package ingress

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/manual"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// samples returns the code blocks of a language in a section of the manual.
func samples(t *testing.T, page, heading, language string) (blocks []string) {
	text := manual.Section(t, "../../docs/"+page, heading)
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) == 0 {
		t.Fatalf("expected %s under %q in %s", language, heading, page)
	}
	return blocks
}

// awaitCommand repeats a command until it succeeds with an output that matches a pattern.
func awaitCommand(t *testing.T, r *fleet.Replica, pattern string, args ...string) (output string) {
	t.Helper()
	await.Until(t, patience, fmt.Sprint(args, " to print ", pattern), func() error {
		result := r.CLI(args...)
		output = result.Out + result.Err
		if result.Code != 0 || !regexp.MustCompile(pattern).MatchString(output) {
			return fmt.Errorf("%+v", result)
		}
		return nil
	})
	return output
}

// loginRegion has what the manual runs in each region.
type loginRegion struct {
	agent     *fleet.Replica
	envoy     *ingresstest.Envoy
	stopProxy func()
}

// TestALoginSurvivesTheLossOfItsRegion follows the manual with oauth2-proxy, an OpenID Connect provider and Chromium.
func TestALoginSurvivesTheLossOfItsRegion(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const site, heading = "https://api.example.com:8443", "## Single sign-on"
	install := exec.Command("make", "--silent", "--no-print-directory", "-C", "../..", "login-tools")
	install.Stderr = os.Stderr
	printed, err := install.Output()
	must.OK(t, err)
	tools := strings.TrimSpace(string(printed))

	f := fleet.New(t, fleet.Program(t))
	f.Grow(1, "west", "east")
	provider := f.Address()
	clientSecret := "CLIENT_SECRET=" + rand.Text()
	cookieSecret := "OAUTH2_PROXY_COOKIE_SECRET=" + (rand.Text() + rand.Text())[:32]
	stopProvider := launch(t, f, provider+":8080",
		"env", clientSecret, "node", "testdata/login/provider.mjs", tools, provider, "8080", site+"/oauth2/callback")

	regions := map[string]*loginRegion{}
	for _, name := range []string{"west", "east"} {
		ip := f.Address()
		config := strings.NewReplacer("https://login.example.com", "http://"+provider+":8080", "0.0.0.0", ip).
			Replace(samples(t, "ingress/edge-policies.md", heading, "toml")[0])
		r := &loginRegion{agent: f.Replicas(name)[0]}
		r.stopProxy = launch(t, f, ip+":4180", "env", "OAUTH2_PROXY_"+clientSecret, cookieSecret,
			filepath.Join(tools, "bin", "oauth2-proxy"), "--config", f.Write(name+".cfg", config))
		newBackendAt(t, ip+":8080", name, nil)
		services := service("checkout", ip) + strings.Replace(service("oauth2-proxy", ip), "8080", "4180", 1)
		awaitCommand(t, r.agent, "", "apply", "-f", f.Write("services.yaml", services))
		regions[name] = r
	}
	west, east := regions["west"], regions["east"]
	objects := samples(t, "ingress/set-up.md", "### Serve HTTPS", "yaml")[0] + "---\n" +
		samples(t, "ingress/edge-policies.md", heading, "yaml")[0]
	if output := awaitCommand(t, west.agent, "", "apply", "-f", f.Write("login.yaml", objects)); strings.Contains(output, "warning") {
		t.Errorf("the manual's objects cause a warning: %s", output)
	}
	ca := ingresstest.NewAuthority(t)
	pair := ca.Issue("api", "api.example.com")
	for _, r := range regions {
		r.envoy = ingresstest.NewPrinted(t, r.agent, "shop/public")
		r.envoy.WriteFile("shop/api", "tls.crt", pair.Chain)
		r.envoy.WriteFile("shop/api", "tls.key", pair.Key)
		r.envoy.Start()
		c := newClient(t, r.envoy.At(8443), &tls.Config{RootCAs: ca.Pool})
		c.await(t, "302", site+"/")
		for _, path := range []string{"/ping", "/ready", "/robots.txt"} {
			c.expect(t, "302", site+path, "X-Auth-Request-Email: root@example.com")
		}
	}
	awaitCommand(t, west.agent, `externalAuth of edgepolicy/shop/sso asks shop/oauth2-proxy:4180 .*edge-auth-denied.*auth-unavailable`, "resolve", site)

	var nearest atomic.Pointer[loginRegion]
	nearest.Store(west)
	b := newBrowser(t, "api.example.com", relay(t, func() string { return nearest.Load().envoy.At(8443) }), provider)
	b.open(site + "/cart?item=1")
	firstLogin, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("location.href"))
	must.OK(t, err)
	b.open(site + "/second-tab") // which must not end the first login
	b.open(firstLogin)
	b.until(`(f => f.login && (f.login.value = 'ann', f.password.value = 'any', f.submit(), true))(document.forms[0])`)
	b.until(`(f => f.prompt.value === 'consent' && (f.submit(), true))(document.forms[0])`)
	b.sees("west", "/cart?item=1")

	stopProvider() // so that no second login can succeed unnoticed
	west.stopProxy()
	b.open(site + "/without-the-local-proxy")
	b.sees("west", "/without-the-local-proxy")

	west.envoy.Kill()
	west.agent.Kill()
	nearest.Store(east)
	b.open(site + "/without-the-region")
	b.sees("east", "/without-the-region")
}

// relay stands for the public DNS. It passes each connection on to the address of the moment.
func relay(t *testing.T, target func() string) (address string) {
	l, at := listenOnLoopback(t)
	t.Cleanup(func() { _ = l.Close() })
	pass := func(from, to net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target())
			if err != nil {
				_ = client.Close()
				continue
			}
			go pass(client, server)
			go pass(server, client)
		}
	}()
	return at.String()
}

type browser struct {
	*testing.T
	ctx context.Context
}

// newBrowser starts a Chromium that reaches only one host name, at an address, and one IP address.
func newBrowser(t *testing.T, host, address, ip string) browser {
	flags := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.DisableGPU, chromedp.IgnoreCertErrors,
		chromedp.Flag("disable-component-update", true), chromedp.Flag("no-proxy-server", true), chromedp.WSURLReadTimeout(patience),
		chromedp.Flag("host-resolver-rules", fmt.Sprintf("MAP %s %s, MAP * ~NOTFOUND, EXCLUDE %s", host, address, ip)))
	ctx, stop := chromedp.NewExecAllocator(context.Background(), flags...)
	t.Cleanup(stop)
	ctx, cancel := chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	return browser{t, ctx}
}

func (b browser) open(url string) {
	b.Helper()
	await.Until(b, patience, url, func() error { return chromedp.Do(b.ctx, chromedp.Navigate(url)) })
}

// until waits until a JavaScript expression is true.
func (b browser) until(expression string) {
	b.Helper()
	await.Until(b, patience, expression, func() error {
		if holds, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool]("Boolean("+expression+")")); holds {
			return nil
		}
		page, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("location.href + ' ' + document.body.innerText"))
		return fmt.Errorf("the page is %s (%v)", page, err)
	})
}

// sees waits for the answer of a backend to ann.
func (b browser) sees(backend, target string) {
	b.Helper()
	b.until(fmt.Sprintf(`(r => r.Backend === %q && r.Target === %q && r.Header['X-Auth-Request-Email'] == 'ann@example.com')`+
		`(JSON.parse(document.body.innerText))`, backend, target))
}
