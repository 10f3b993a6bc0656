package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"waggle/cli/codes"
	"waggle/internal/lib/yamlfile"
)

// The exit codes of every command.
const (
	ExitDone     = 0
	ExitFailed   = 1
	ExitUsage    = 2
	ExitGate     = 3
	ExitRefused  = 4
	ExitDatabase = 5
	ExitAddress  = 6
	ExitWarning  = 7
)

// ExitError chooses the exit code. A nil Err prints nothing: the command has said it all.
type ExitError struct {
	Code int
	Err  error
}

// Fail makes an error that ends the process with code.
func Fail(code int, err error) error { return &ExitError{Code: code, Err: err} }

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit code %d", e.Code)
	}
	return e.Err.Error()
}

// Unwrap is the reason.
func (e *ExitError) Unwrap() error { return e.Err }

var operatorCode = regexp.MustCompile(`\bWG\d{4}\b`)

// report prints err and returns the exit code for it. All but the errors in a YAML file share one line.
func report(w io.Writer, err error) int {
	if err == nil {
		return ExitDone
	}
	code := ExitFailed
	var exit *ExitError
	if errors.As(err, &exit) {
		code, err = exit.Code, exit.Err
	}

	err = reportFileErrors(w, err)
	switch {
	case err == nil:
	case errors.Is(err, context.Canceled):
		fmt.Fprintln(w, "waggle: interrupted")
	case errors.As(err, new(interface{ KeepLines() })):
		for line := range strings.SplitSeq(strings.TrimSpace("waggle: "+err.Error()), "\n") {
			printf(w, "%s\n", line)
		}
	default:
		text := strings.ReplaceAll(err.Error(), "\n", "; ")
		if code, found := codes.Find(operatorCode.FindString(text)); found {
			text += "; run `waggle explain " + code.ID + "` for details"
		}
		printf(w, "waggle: %s\n", strings.ReplaceAll(text, "\t", " "))
	}
	return code
}

// reportFileErrors prints each error in a YAML file on its own line, in the form that editors can follow. It
// returns the other errors.
func reportFileErrors(w io.Writer, err error) error {
	if _, found := errors.AsType[*yamlfile.Error](err); !found {
		return err
	}

	var others []error
	for _, part := range separate(err) {
		if _, found := errors.AsType[*yamlfile.Error](part); found {
			printf(w, "%s\n", part)
		} else {
			others = append(others, part)
		}
	}
	return errors.Join(others...)
}
