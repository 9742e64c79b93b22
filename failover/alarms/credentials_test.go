package alarms

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

const (
	secret    = "s3cr3t-value"
	answerOne = `{"status":"success","data":{"resultType":"scalar","result":[1,"1"]}%s}`
)

func serve(t *testing.T, handle http.HandlerFunc) string {
	s := httptest.NewServer(handle)
	t.Cleanup(s.Close)
	return s.URL
}

func queryAt(prometheus string) catalog.Alarm {
	return catalog.Alarm{Name: "a", Prometheus: prometheus, Query: "up", Max: new(1.0)}
}

// withCredentials returns a poller whose directory has files with these names and contents.
func withCredentials(t *testing.T, content map[string]string) *Poller {
	dir := t.TempDir()
	for name, text := range content {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d := patientAlarms(t)
	d.credentials = filepath.Join(dir, "credentials.yaml")
	return d
}

func expectError(t *testing.T, name string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret)) {
		t.Errorf("%s: expected %q and no secret, found %v", name, want, err)
	}
}

func TestAnIncompleteAnswerFailsAnAlarm(t *testing.T) {
	for more, want := range map[string]string{
		`,"warnings":["no store answered"]`: "no store answered", `,"isPartial":true`: "may be incomplete",
		`,"warnings":["PromQL info: metric might not be a counter"]`: "", `,"infos":["anything"]`: "",
	} {
		url := serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, answerOne, more) })
		expectError(t, more, patientAlarms(t).ask(t.Context(), queryAt(url)), want)
	}
}

func TestAQueryKeepsTheParametersOfItsURL(t *testing.T) {
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.String() != "/thanos/api/v1/query?match=a&match=b&partial_response=false&query=up&timeout=2s" {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"status":"error","error":"unexpected %s"}`, r.URL.Path)
			return
		}
		fmt.Fprintf(w, answerOne, "")
	})
	d := patientAlarms(t)
	expectError(t, "parameters", d.ask(t.Context(), queryAt(url+"/thanos?partial_response=false&match=a&match=b")), "")
	expectError(t, "the reason of a refusal", d.ask(t.Context(), queryAt(url)), "400 Bad Request: unexpected /api/v1/query")
	closed := httptest.NewServer(nil)
	closed.Close()
	expectError(t, "a failed connection", d.ask(t.Context(), queryAt(closed.URL+"?key="+secret)), closed.URL+"/api/v1/query")
	expectError(t, "a password in the URL", catalog.ValidateAlarm(queryAt("https://a:"+secret+"@prometheus")), "alarmCredentials")
	expectError(t, "a password in a broken URL", catalog.ValidateAlarm(queryAt("https://a:"+secret+"/%@prometheus")), "alarmCredentials")
}

func TestAlarmsAuthenticateWithTheCredentialsOfTheirURL(t *testing.T) {
	accept := func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != secret && r.Header.Get("Authorization") != "Bearer "+secret && r.Header.Get("X-Key") != secret {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, answerOne, "")
	}
	other := serve(t, accept)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.URL.Path, "/moved"):
			http.Redirect(w, r, other+"/a", http.StatusFound)
		case strings.Contains(r.URL.Path, "/echo"):
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"status":"error","error":"%s%s"}`, strings.Repeat("x", 190), r.Header.Get("X-Key"))
		default:
			accept(w, r)
		}
	})
	for entry, paths := range map[string]map[string]string{
		"bearerToken: " + secret:           {"/a": "", "/a/b": "", "/ab": "401", "/a/../b": "401", "": "credentials.yaml"},
		"bearerTokenFile: token":           {"/a": ""},
		"bearerTokenFile: missing":         {"/a": "bearerTokenFile"},
		"username: u, password: " + secret: {"/a": ""},
		"headers: {X-Key: " + secret + "}": {"/a": "", "/a/moved": "401", "/a/echo": "[redacted]"},
		"token: " + secret:                 {"/a": `unknown field "token"`},
		"bearerToken: *" + secret:          {"/a": "invalid YAML"},
		"password: " + secret:              {"/a": "requires username"},
	} {
		d := withCredentials(t, map[string]string{"token": secret + "\n", "credentials.yaml": fmt.Sprintf("servers: [{url: %q, %s}]", url+"/a", entry)})
		for path, want := range paths {
			expectError(t, entry+" at "+path, d.ask(t.Context(), queryAt(url+path)), want)
		}
	}
	expectError(t, "no file", withCredentials(t, nil).ask(t.Context(), catalog.Alarm{URL: url}), "credentials.yaml")
}

func TestAlarmsUseAPrivateCAAndAClientCertificate(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, answerOne, "") }))
	s.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	s.StartTLS()
	defer s.Close()
	key, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for entry, works := range map[string]bool{"caFile: crt, certFile: crt, keyFile: key": true, "caFile: crt": false, "certFile: crt, keyFile: key": false} {
		d := withCredentials(t, map[string]string{
			"credentials.yaml": fmt.Sprintf("servers: [{url: %q, %s}]", s.URL, entry),
			"crt":              string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})),
			"key":              string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		})
		if err := d.ask(t.Context(), queryAt(s.URL)); (err == nil) != works {
			t.Errorf("%s: found the error %v", entry, err)
		}
	}
}

func TestTheCredentialsInTheManualAreValid(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/drills.md")
	if err != nil {
		t.Fatal(err)
	}
	example := regexp.MustCompile("(?s)```yaml\n(servers:.*?)```").FindStringSubmatch(string(page))[1]
	if servers, err := readAlarmServers(withCredentials(t, map[string]string{"credentials.yaml": example}).credentials); err != nil || len(servers) == 0 {
		t.Errorf("found %d servers and the error %v", len(servers), err)
	}
}
