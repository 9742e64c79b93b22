package main

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file extracts the federator commands that the web page shows from its scripts, so that tests can check that they parse.

var (
	// scriptToken matches a comment or a string of JavaScript. It may take a regular expression with a quote for the
	// start of a string, so scriptMessages checks that it has missed no command.
	scriptToken   = regexp.MustCompile("(?m)(^|\\s)//.*$|'(?:[^'\\\\\n]|\\\\.)*'|`[^`]*`")
	interpolation = regexp.MustCompile(`\$\{[^}]*\}`)
)

// formValues has what a user might enter for the flags that check their values.
var formValues = map[string]string{
	"rollout start": "shop/checkout", "--service": "shop/checkout", "--abort": "503", "--percent": "10", "--delay": "1s", "--ramp": "1m",
	"--hold": "1m", "--return": "1m", "--objective": "5s", "--steps": "50,100", "--min-requests": "100", "--max-error-increase-percent": "2",
}

// pageMessages returns the messages of the web page's scripts.
func pageMessages(t *testing.T) (all []message) {
	t.Helper()
	static := os.DirFS("../../replica/ui/static")
	err := fs.WalkDir(static, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".js") {
			return err
		}
		script, err := fs.ReadFile(static, path)
		if err != nil {
			return err
		}
		messages, err := scriptMessages("replica/ui/static/"+path, string(script))
		all = append(all, messages...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 10 {
		t.Fatalf("expected at least 10 commands in the web page, found %d", len(all))
	}
	return all
}

// scriptMessages returns the strings of a script that contain "federator ". A template with the tag cli is read with all
// of its optional flags.
func scriptMessages(path, script string) (all []message, err error) {
	if strings.Contains(scriptToken.ReplaceAllString(script, ""), "federator ") {
		return nil, fmt.Errorf("%s: a command is neither in single quotes nor in a template", path)
	}
	for _, at := range scriptToken.FindAllStringIndex(script, -1) {
		token := script[at[0]:at[1]]
		if !strings.ContainsAny(token[:1], "'`") || !strings.Contains(token, "federator ") {
			continue
		}
		text := interpolation.ReplaceAllString(token[1:len(token)-1], unknown)
		if strings.HasSuffix(script[:at[0]], "cli") {
			// Join the lines, and turn a boolean "--force=${f}" into "--force".
			text = strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "="+unknown, "")
			for flag, value := range formValues {
				text = strings.ReplaceAll(text, flag+" "+unknown, flag+" "+value)
			}
		}
		line := 1 + strings.Count(script[:at[0]], "\n")
		all = append(all, message{fmt.Sprintf("%s:%d", path, line), text, runtimeMessage})
	}
	return all, nil
}

// This tests the check itself: it must find invalid commands in JavaScript strings and templates, and ignore comments. The
// invalid cases lack -n, or use the unknown flags --prot and --stolen.
func TestPageSuggestionCheckFindsInvalidCommands(t *testing.T) {
	for script, wantInvalid := range map[string]bool{
		"command('federator export NAMESPACE/NAME --context CLUSTER')":             true,
		"command('federator export SERVICE -n NAMESPACE --context CLUSTER')":       false,
		"cli`federator resolve ${id}\n  --from ${from} --prot ${port}`":            true,
		"cli`federator drill start --isolate ${r} --force=${f} --reason ${why}`":   false,
		"cli`federator drill start --isolate ${r} --stolen=${f} --reason ${why}`":  true,
		"// run federator nothing\nconst a = 'b'; // it's federator nothing again": false,
	} {
		messages, err := scriptMessages("x.js", script)
		if err != nil {
			t.Fatal(err)
		}
		invalid := slices.ContainsFunc(messages, func(m message) bool {
			return slices.ContainsFunc(suggestionsIn(m), func(s suggestion) bool { return s.parse() != nil })
		})
		if invalid != wantInvalid {
			t.Errorf("%s: found an invalid command: %v, want %v", script, invalid, wantInvalid)
		}
	}
}
