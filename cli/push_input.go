package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"waggle/cli/internal/recordfile"
	"waggle/client"
)

// records detects the input's format. A regular file in a format that cannot skip a damaged part is first read to its end, so that
// such damage stops the push before anything is stored.
func (c *PushCmd) records(input io.Reader, regular bool, bar *progress, note func(string)) (*recordfile.Reader, error) {
	options := recordfile.Options{Format: recordfile.Format(c.Format), Encoding: c.Encoding, MaxRecord: c.MaxLine}
	if file, ok := input.(*os.File); ok && regular {
		options.Name = c.File
		records, err := recordfile.Open(file, options)
		for err == nil && records.Format != recordfile.Lines {
			_, err = records.Next()
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if _, err := file.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
	}
	options.Note = note
	return recordfile.Open(io.TeeReader(input, bar), options)
}

// interruptibly returns when the context ends, even if read is blocked on its input.
func interruptibly[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, context.Cause(ctx)
	}
}

// template returns the fields that all items of the push share.
func (c *PushCmd) template() (client.Item, error) {
	item := client.Item{Queue: c.Queue, Partition: c.Partition, Key: c.Key, SchemaVersion: c.SchemaVersion, Headers: map[string]string{}}
	for _, header := range c.Header {
		name, value, ok := strings.Cut(header, "=")
		if _, twice := item.Headers[name]; !ok || name == "" || twice {
			return item, usageError("--header %q: must be name=value, with each name given once", header)
		}
		item.Headers[name] = value
	}
	if c.KeyBase64 == "" {
		return item, nil
	}

	key, err := decodeKey("--key-base64", c.KeyBase64)
	setKey(&item, key)
	return item, err
}

// previewMessages is how many messages a dry run shows.
const previewMessages = 5

// dryRun stands in for the client. It needs a pipeline with one worker.
type dryRun struct{ preview []string }

func (d *dryRun) Push(_ context.Context, items []client.Item) ([]client.PushResult, error) {
	results := make([]client.PushResult, len(items))
	for i, item := range items {
		if results[i].Status = client.Queued; len(d.preview) < previewMessages {
			d.preview = append(d.preview, previewOf(&item))
		}
	}
	return results, nil
}
