package yamlfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/federator/federator/internal/textfile"
)

// Parse returns the documents of a file that are not empty. The file has YAML documents, or JSON values that follow each other.
// The error is a [Mistakes].
//
// The nodes have no aliases or merge keys. The expansions of an alias share the nodes below it, so the caller must not change a node.
func Parse(file []byte) (roots []*yaml.Node, err error) {
	text := textfile.Decode(file)
	if err := CheckSize(text); err != nil {
		return nil, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(jsonAsYAML(text)))
	var aliases expander
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return roots, nil
		}
		if err != nil {
			return nil, syntaxMistake(text, err)
		}
		if _, err := aliases.expand(&document); err != nil {
			return nil, err
		}
		if len(document.Content) == 1 && !IsNull(document.Content[0]) {
			roots = append(roots, document.Content[0])
		}
	}
}

var (
	libraryError = regexp.MustCompile(`(?s)^yaml: (?:line (\d+): )?(.*)`)
	// The library counts the lines of errorsFromZero from 0, and knows no line of errorsWithoutLine. It leaves out the first line.
	errorsFromZero    = regexp.MustCompile(`^did not find expected (key|node content|[<'][-,d])`)
	errorsWithoutLine = regexp.MustCompile(`UTF-8|Unicode|control characters|anchor`)
	// secretWords occur in the files that hold credentials, such as manifests with a Secret, or the services of Consul with a token.
	secretWords = regexp.MustCompile(`(?i)secret|token|password|authorization"?:|private key|key-data|api.?key`)
)

// syntaxMistake adds the text of its line to an error of the YAML library, which shows tabs and other characters that are hard to
// see. Errors end up in logs, so it quotes nothing of a file that may hold secrets.
func syntaxMistake(text []byte, err error) Mistakes {
	m := Mistake{Reason: err.Error()}
	if parts := libraryError.FindStringSubmatch(m.Reason); parts != nil {
		m.Line, _ = strconv.Atoi(parts[1]) // 0 if the library names no line
		m.Reason = parts[2]
	}
	if errorsFromZero.MatchString(m.Reason) || m.Line == 0 && !errorsWithoutLine.MatchString(m.Reason) {
		m.Line++
	}
	if strings.Contains(m.Reason, "tab character") { // the library names the line of the value before the tab
		rest := bytes.SplitN(text, []byte("\n"), m.Line)
		if before, _, found := bytes.Cut(rest[len(rest)-1], []byte("\t")); found {
			m.Line += bytes.Count(before, []byte("\n"))
		}
	}
	m.Reason = "not valid YAML: " + m.Reason
	lines := bytes.SplitN(bytes.TrimRight(text, "\r\n"), []byte("\n"), m.Line+1)
	m.Line = min(m.Line, len(lines)) // the end of the file belongs to its last line
	if m.Line > 0 && !secretWords.Match(text) {
		m.Reason += fmt.Sprintf("; the line is %q", Clip(string(bytes.TrimRight(lines[m.Line-1], "\r"))))
	}
	return Mistakes{m}
}

// refusal is the error for a file that is refused although it may be valid YAML. line is 0 if it concerns the whole file.
func refusal(line int, reason string) error { return Mistakes{{Line: line, Reason: reason}} }
