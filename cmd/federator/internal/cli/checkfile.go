package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/yamlfile"
	"github.com/federator/federator/source/file"
)

// FileReport is the result of validating a file offline.
type FileReport struct {
	File     string    `json:"file"`
	Valid    bool      `json:"valid"`
	Contents string    `json:"contents,omitempty"`
	Mistakes []problem `json:"mistakes,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
}

type problem struct {
	Line   int    `json:"line,omitempty"`
	Column int    `json:"column,omitempty"`
	Reason string `json:"reason"`
}

// validator validates one type of file. It returns a summary of the contents, and warnings. The path
// locates other files that the file refers to.
type validator func(path string, data []byte) (contents string, warnings []string, err error)

// CheckFileCmd returns a "check" command that validates one type of file offline.
func (a *App) CheckFileCmd(what string, validator validator) *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use: "check FILE", Short: "Validate a file of " + what + " offline; exit code 2 if it is invalid",
		Annotations: map[string]string{usage.Local: "true"},
		RunE:        func(*cobra.Command, []string) error { return a.CheckFile(path, validator) },
	}
	usage.FromFile(cmd, &path)
	return cmd
}

// CheckFile validates a file and prints all of its errors.
func (a *App) CheckFile(path string, validator validator) error {
	data, err := a.ReadAtMost(path, file.MaxBytes)
	if err != nil {
		return err
	}
	report := FileReport{File: path}
	report.Contents, report.Warnings, err = validator(path, data)
	report.Valid = err == nil
	report.Mistakes = errorsOf(err)
	if a.MachineReadable() {
		if err := a.PrintData(report); err != nil || report.Valid {
			return err
		}
		return usage.Wrap(errors.New("")) // only sets the exit code: the report already lists the errors
	}
	if !report.Valid {
		var b strings.Builder
		for _, m := range report.Mistakes {
			fmt.Fprintf(&b, "\n  %s", yamlfile.Mistake{Line: m.Line, Reason: m.Reason})
		}
		return usage.Errorf("%s is invalid:%s", path, b.String())
	}
	fmt.Fprintf(a.Out, "%s is valid: %s\n", path, report.Contents)
	for _, w := range report.Warnings {
		fmt.Fprintf(a.Out, "warning: %s\n", output.Sanitize(w))
	}
	return nil
}

// errorsOf returns all validation errors of a file, including those that the error's text omits.
func errorsOf(err error) []problem {
	var servicesFileErrors file.Mistakes
	var yamlErrors yamlfile.Mistakes
	switch {
	case err == nil:
		return nil
	case errors.As(err, &servicesFileErrors):
		yamlErrors = yamlfile.Mistakes(servicesFileErrors)
	case !errors.As(err, &yamlErrors):
		return []problem{{Reason: err.Error()}}
	}
	return lists.Map(yamlErrors, func(m yamlfile.Mistake) problem { return problem(m) })
}
