//go:build e2e

package rotation

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// canaries collects every private key of a story, and looks for them where none may be.
type canaries struct {
	*story
	mu     sync.Mutex
	keys   map[string][]byte // by what it is
	read   map[string]bool   // contents of files
	gossip [][]byte          // packets
}

// ownFiles are where keys belong.
var ownFiles = []string{"key.pem", "next-key.pem", "seal.key", "recovery.key"}

func (c *canaries) add(what string, secret []byte) {
	if key, err := identity.ParseKey(secret); err == nil {
		secret, _ = key.Bytes() // of P-256
	}
	if len(secret) > 0 {
		c.keys[fmt.Sprintf("%s %.4x", what, sha256.Sum256(secret))] = secret
	}
}

func (c *canaries) collect(context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, pattern := range []string{"*/*/identity/*key.pem", "*/*/identity/*.sealed", "*/key.pem"} {
		files, _ := filepath.Glob(filepath.Join(c.Dir, pattern))
		for _, file := range files {
			content, err := os.ReadFile(file)
			if err != nil || c.read[string(content)] { // it was renamed this moment
				continue
			}
			c.read[string(content)] = true
			if block, _ := pem.Decode(content); block != nil {
				c.add("leaf", block.Bytes)
			} else if err := c.unseal(filepath.Base(file), content, filepath.Join(filepath.Dir(file), "seal.key")); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *canaries) unseal(what string, sealed []byte, keyFile string) error {
	text, _ := os.ReadFile(keyFile) // an empty one does not parse
	key, err := identity.ParseSealKey(string(text))
	if err != nil {
		return err
	}
	c.add(filepath.Base(keyFile), []byte(strings.TrimPrefix(key.Secret(), "AGE-SECRET-KEY-1")))
	plain, err := identity.Unseal(sealed, key)
	var secret struct {
		Key, Next []byte
		Keys, JWT [][]byte
	}
	err = errors.Join(err, json.Unmarshal(plain, &secret))
	for _, key := range append(secret.Keys, secret.Key, secret.Next) {
		c.add(what, key)
	}
	for _, key := range secret.JWT {
		c.add("JWT", key[len(key)-32:]) // the beginning is public
	}
	return err
}

// overhear takes the gossip that is sent to a replica that was killed.
func (c *canaries) overhear(r *fleet.Replica) {
	conn, err := c.host(r).ListenPacket("udp", r.Gossip)
	must.OK(c, err)
	defer conn.Close()
	must.OK(c, conn.SetDeadline(time.Now().Add(patience)))
	for len(c.gossip) < 40 {
		packet := make([]byte, 2048)
		n, _, err := conn.ReadFrom(packet)
		must.OK(c, err)
		c.gossip = append(c.gossip, packet[:n])
	}
}

// opened returns the overheard packets in the clear: a kind, a version, a nonce, and AES-GCM.
func (c *canaries) opened() (plain []byte) {
	for what, key := range c.keys {
		if !strings.HasPrefix(what, "keyring") {
			continue
		}
		block, err := aes.NewCipher(key)
		must.OK(c, err)
		aead, err := cipher.NewGCM(block)
		must.OK(c, err)
		for _, p := range c.gossip {
			one, _ := aead.Open(nil, p[2:14], p[14:], append([]byte{p[0]}, fleet.TrustDomain...)) // of another key, else
			plain = append(plain, one...)
		}
	}
	return plain
}

// places returns all that was written or sent, by where it is.
func (c *canaries) places() map[string][]byte {
	all := map[string][]byte{"gossip": c.opened()}
	for _, r := range c.Replicas("") {
		recipient, err := identity.NewSealKey()
		must.OK(c, err)
		must.OK(c, c.says(r, "", "backup", r.Dir+".backup", "--recipient", recipient.Recipient()))
		web := http.Client{Transport: &http.Transport{DialContext: c.host(r).DialContext, DisableKeepAlives: true}}
		answer, err := web.Get("http://" + r.HTTP + "/metrics")
		must.OK(c, err)
		all["metrics of "+r.Name], err = io.ReadAll(answer.Body)
		must.OK(c, errors.Join(err, answer.Body.Close()))
		all["audit of "+r.Name] = []byte(r.CLI("audit", "-o", "json").Out)
		for _, name := range []string{"cmdline", "environ", "comm", "limits"} { // core files are named by comm
			all[name+" of "+r.Name], err = os.ReadFile(fmt.Sprintf("/proc/%d/%s", r.PID(), name))
			must.OK(c, err)
		}
		if !regexp.MustCompile(`core file size +0 +0 `).Match(all["limits of "+r.Name]) {
			c.Errorf("%s may write a core file", r)
		}
	}
	must.OK(c, filepath.WalkDir(c.Dir, func(path string, e fs.DirEntry, err error) error {
		all["names"] = append(all["names"], path...)
		if err == nil && e.Type().IsRegular() {
			all[path], _ = os.ReadFile(path) // it may be gone by now
		}
		return nil
	}))
	return all
}

// spellings are a secret as it is, in hex, as fmt prints it, and within base64, once or twice.
func spellings(secret []byte) [][]byte {
	all := [][]byte{secret, fmt.Appendf(nil, "%x", secret), bytes.Trim(fmt.Append(nil, secret), "[]"), []byte(new(big.Int).SetBytes(secret).String())}
	encoded := func(b []byte) (each [][]byte) {
		for shift := range 3 {
			each = append(each, base64.StdEncoding.AppendEncode(nil, b[shift:][:(len(b)-shift)/3*3]))
		}
		return each
	}
	for _, once := range encoded(secret) {
		all = append(append(all, once), encoded(once)...)
	}
	return all
}

func (c *canaries) search() {
	must.OK(c, c.Replicas("west")[0].Call(func(ctx context.Context, agent pb.OperatorClient) error {
		plan, err := agent.ChangeCA(ctx, &pb.ChangeCARequest{Action: "taint", Level: "root", DryRun: true})
		return errors.Join(err, c.unseal("spare", plan.GetSealedSpare(), filepath.Join(c.Dir, "recovery.key")))
	}))
	places, size, atHome := c.places(), 0, map[string]bool{}
	for where, content := range places {
		size += len(content)
		if bytes.Contains(content, []byte("-----BEGIN")) {
			content = append(content, bytes.ReplaceAll(content, []byte("\n"), nil)...)
		}
		for what, secret := range c.keys {
			switch name := filepath.Base(where); {
			case !slices.ContainsFunc(spellings(secret), func(s []byte) bool { return bytes.Contains(content, s) }):
			case slices.Contains(ownFiles, name) && (strings.HasPrefix(what, "leaf") || strings.HasPrefix(what, name)):
				atHome[name] = true
			default:
				c.Errorf("the key %s is in %s", what, where)
			}
		}
	}
	if len(atHome) < 3 || len(places["gossip"]) == 0 || !bytes.Contains(places["names"], []byte("state.bin")) {
		c.Errorf("expected to find keys in their own files, and to search gossip and a snapshot; found keys in %v", atHome)
	}
	c.Logf("searched %d places of %d bytes for %d keys", len(places), size, len(c.keys))
}
