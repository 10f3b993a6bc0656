package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
)

// Remote holds the flags of a command that sends a request and prints the response.
type Remote struct {
	Connection
	Output
}

// remoteCommand is a command that embeds Connection and Output.
type remoteCommand interface {
	connect() (*client.Client, error)
	print(w io.Writer, v any, text func(io.Writer)) error
}

// request connects, calls send and prints its result as JSON or through text.
func request[T any](r remoteCommand, s *Session, send func(*client.Client) (T, error), text func(io.Writer, T)) error {
	cl, err := r.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	result, err := send(cl)
	if err != nil {
		return err
	}
	return r.print(s.Stdout, result, func(w io.Writer) { text(w, result) })
}

func (r *Remote) switchFeature(ctx context.Context, s *Session, feature client.Feature, name, state string) error {
	return request(r, s, func(cl *client.Client) (map[client.Feature]bool, error) {
		return map[client.Feature]bool{feature: state == "on"}, cl.Admin().SwitchFeature(ctx, feature, state == "on")
	}, func(w io.Writer, _ map[client.Feature]bool) { printf(w, "%s is %s\n", name, state) })
}

// noteMissing prints a result of package exists, for a command that succeeds whether or not the name is known. It
// ignores a check that has failed.
func noteMissing(s *Session, check error) {
	if missing, isMissing := errors.AsType[*exists.Error](check); isMissing {
		printf(s.Stderr, "waggle: note: %s\n", missing)
	}
}

// pageTable prints a page and how to get the next one.
func pageTable[T any](w io.Writer, page client.Page[T], heading []string, row func(T) []string) {
	rows := [][]string{heading}
	for _, r := range page.Rows {
		rows = append(rows, row(r))
	}
	if table(w, rows); page.Truncated {
		printf(w, "more rows follow; continue with --after %s\n", show.ShellWord(page.NextAfter))
	}
}

func checkJSONArgument(name, text string) error {
	if !json.Valid([]byte(text)) {
		return usageError(`%s is not valid JSON; write a string as '"text"'`, name)
	}
	return nil
}

// named puts the action before an error. It returns nil for nil.
func named(doing string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", doing, err)
}
