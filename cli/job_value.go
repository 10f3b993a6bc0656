package cli

import (
	"bytes"
	"encoding/json"
	"io"
	"os"

	"waggle/internal/domain/jobinfo"
)

// valueFileMargin allows for a byte order mark and white space around the value in a file.
const valueFileMargin = 1 << 10

var errValueTooLarge = usageError("the value exceeds 4 MiB; store the data elsewhere, and send a reference to it")

// ValueFile is the flag of the commands that send a JSON value to jobs.
type ValueFile struct {
	// File replaces the argument VALUE, whose size the operating system limits.
	File *string `env:"-" short:"f" help:"Read a value of up to 4 MiB from this file, or - for standard input."`
}

// value returns the argument, the content of the file, or else null.
func (f ValueFile) value(argument *string, stdin io.Reader) (json.RawMessage, error) {
	switch {
	case f.File != nil && argument != nil:
		return nil, usageError("give either VALUE or --file")
	case argument != nil:
		return checkedValue("VALUE", []byte(*argument))
	case f.File == nil:
		return json.RawMessage("null"), nil
	}

	const limit = jobinfo.MaxResultBytes + valueFileMargin
	content, err := readInput(*f.File, stdin, limit+1)
	if err != nil {
		return nil, usageError("--file: %w", err)
	}
	if len(content) > limit {
		return nil, errValueTooLarge
	}
	return checkedValue("the content of --file", bytes.TrimPrefix(content, []byte("\ufeff")))
}

func checkedValue(name string, text []byte) (json.RawMessage, error) {
	text = bytes.TrimSpace(text)
	if len(text) > jobinfo.MaxResultBytes {
		return nil, errValueTooLarge
	}
	return text, checkJSONArgument(name, string(text))
}

// readInput returns the first bytes of a file, or of standard input if the path is "-".
func readInput(path string, stdin io.Reader, maxBytes int64) ([]byte, error) {
	if path == "-" {
		return io.ReadAll(io.LimitReader(stdin, maxBytes))
	}

	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, maxBytes))
}
