package cli

import (
	"encoding/base64"
	"fmt"
	"io"
	"unicode/utf8"

	"waggle/client"
)

// rawOutput is the flag of a command that prints one message.
type rawOutput struct {
	Raw bool `env:"-" help:"Write only the payload's original bytes."`
}

// requestRaw connects, calls read and writes the payload of its result.
func requestRaw[T interface{ Bytes() []byte }](r *Remote, s *Session, read func(*client.Client) (T, error)) error {
	if r.JSON {
		return usageError("--raw and --json are mutually exclusive")
	}

	cl, err := r.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	message, err := read(cl)
	if err != nil {
		return err
	}
	return writeRaw(s.Stdout, message.Bytes())
}

// writeRaw writes bytes unchanged, unless they could control a terminal.
func writeRaw(w io.Writer, content []byte) error {
	if writesToTerminal(w) {
		w = escapingWriter{w}
	}
	if _, err := w.Write(content); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	return nil
}

// decodeKey reads a key in base64. what names the flag or argument.
func decodeKey(what, encoded string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return nil, usageError("%s must be standard base64 with padding: %w", what, err)
	}
	return key, nil
}

// setKey gives an item a key of any bytes. It uses the wire object only if needed, because older brokers have none.
func setKey(item *client.Item, key []byte) {
	if len(key) <= maxNameBytes && utf8.Valid(key) {
		item.Key = string(key)
		return
	}
	item.Wire = &client.Wire{Key: key}
}

// exactKey returns the bytes of a message's key of either kind.
func exactKey(key string, wire *client.Wire) string {
	if key == "" && wire != nil {
		return string(wire.Key)
	}
	return key
}
