package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"waggle/feature/connector"
	"waggle/feature/connector/host"
	"waggle/internal/lib/jsonscan"
	"waggle/internal/lib/textfile"
)

// maxSampleBytes is the largest body that a source can be set to take.
const maxSampleBytes = 25 << 20

// connectorTestCmd shows what a connector makes of a sample.
type connectorTestCmd struct {
	Name string `arg:"" help:"Name of a source, destination or outbox."`
	File string `arg:"" help:"File with one request body or payload, or - for standard input."`

	Connectors string   `required:"" help:"YAML file with outboxes, sources and destinations."`
	Kind       string   `env:"-" enum:",source,destination,outbox" default:"" help:"source, destination or outbox."`
	Header     []string `env:"-" sep:"none" placeholder:"NAME=VALUE" help:"Header of the sample. Can be repeated."`
	Key        string   `env:"-" help:"Key of the message, row or Kafka record."`
	Topic      string   `env:"-" help:"Topic of the message or outbox row."`
	ID         string   `env:"-" default:"sample" help:"ID of the message or row. An HTTP request has it in a header."`
	Partition  string   `env:"-" help:"Partition in which a destination finds the message."`
	Raw        bool     `env:"-" help:"Take the sample's bytes as they are, also if they are not JSON."`
	Output
}

// sampleReport is the output of the command.
type sampleReport struct {
	Kind string `json:"kind"`
	Name string `json:"name"`
	*host.Preview
}

// Help implements kong.HelpProvider.
func (c *connectorTestCmd) Help() string {
	return `Runs the broker's code on the sample, without a broker, a database or a network. Nothing is stored or sent.
Authentication is skipped, and the secrets and certificates for connecting may be missing.
--kind is needed only if several connectors have the name.

The exit code is 0 if the sample passes or is filtered, and 4 if any part of it would be refused, retried or
dead-lettered.`
}

// Run implements the command.
func (c *connectorTestCmd) Run(ctx context.Context, s *Session) error {
	file, errs := loadConnectors(c.Connectors, connector.Offline(c.Kind, c.Name))
	if len(errs) > 0 {
		for _, err := range errs {
			report(s.Stderr, err)
		}
		return Fail(ExitUsage, nil)
	}

	kind, err := c.kindIn(file)
	if err != nil {
		return err
	}
	sample, notes, err := c.sample(ctx, s.Stdin, kind)
	if err != nil {
		return err
	}

	preview, err := host.PreviewSample(ctx, file, kind, c.Name, sample)
	if errors.Is(err, host.ErrBadSample) {
		return Fail(ExitUsage, err)
	}
	if err != nil {
		return err
	}
	preview.Notes = append(preview.Notes, notes...)

	output := sampleReport{Kind: kind, Name: c.Name, Preview: preview}
	if err := c.print(s.Stdout, output, output.write); err != nil {
		return err
	}
	if slices.ContainsFunc(preview.Results, func(r host.Result) bool { return r.Outcome.IsFailure() }) {
		return Fail(ExitRefused, nil)
	}
	return nil
}

// kindIn returns the kind of the one connector that the name and --kind select.
func (c *connectorTestCmd) kindIn(file *connector.File) (string, error) {
	names := map[string][]string{
		"source":      slices.Sorted(maps.Keys(file.Sources)),
		"destination": slices.Sorted(maps.Keys(file.Destinations)),
		"outbox":      slices.Sorted(maps.Keys(file.Outboxes)),
	}

	var kinds, candidates []string
	for _, kind := range slices.Sorted(maps.Keys(names)) {
		if c.Kind != "" && c.Kind != kind {
			continue
		}
		candidates = append(candidates, names[kind]...)
		if slices.Contains(names[kind], c.Name) {
			kinds = append(kinds, kind)
		}
	}

	switch len(kinds) {
	case 0:
		wanted, known := cmp.Or(c.Kind, "connector"), cmp.Or(strings.Join(candidates, ", "), "none")
		return "", usageError("%s has no %s %q; it has %.500s", c.Connectors, wanted, c.Name, known)
	case 1:
		return kinds[0], nil
	default:
		choices := strings.Join(kinds, " or --kind ")
		return "", usageError("several connectors are named %q; add --kind %s", c.Name, choices)
	}
}

// sample reads the file and the flags. The notes say how the file was changed.
func (c *connectorTestCmd) sample(ctx context.Context, stdin io.Reader, kind string) (host.Sample, []string, error) {
	headers, err := parseSampleHeaders(c.Header)
	if err != nil {
		return host.Sample{}, nil, err
	}

	body, err := readSample(ctx, c.File, stdin)
	if err != nil {
		return host.Sample{}, nil, err
	}

	sample := host.Sample{ID: c.ID, Key: c.Key, Topic: c.Topic, Partition: c.Partition, Headers: headers, Body: body}
	if c.Raw {
		return sample, nil, nil
	}

	var notes []string
	decoded, err := textfile.Decode(body)
	if err == nil && !bytes.Equal(decoded, body) && json.Valid(decoded) {
		sample.Body = decoded
		notes = append(notes, "the sample was converted to UTF-8 without a byte order mark, which a broker does not do")
	}
	if kind == "source" {
		return sample, notes, nil
	}

	if err := jsonscan.Check(bytes.TrimSpace(sample.Body)); err != nil {
		const format = "the sample is not one JSON value: %v; correct it, or give a destination other bytes with --raw"
		return host.Sample{}, nil, usageError(format, err)
	}
	sample.Body = bytes.TrimSpace(sample.Body)
	return sample, notes, nil
}

// parseSampleHeaders takes NAME=VALUE as push does, and NAME: VALUE as curl does.
func parseSampleHeaders(flags []string) (map[string]string, error) {
	headers := map[string]string{}
	seen := map[string]bool{}
	for _, flag := range flags {
		end := strings.IndexAny(flag, "=:")
		if end <= 0 {
			return nil, usageError("--header must be NAME=VALUE")
		}

		name := flag[:end]
		if seen[strings.ToLower(name)] {
			return nil, usageError("--header %q is given twice", name)
		}
		seen[strings.ToLower(name)] = true
		headers[name] = strings.TrimSpace(flag[end+1:])
	}
	return headers, nil
}

// readSample returns when the context ends, even if a terminal or a pipe is silent.
func readSample(ctx context.Context, path string, stdin io.Reader) ([]byte, error) {
	body, err := interruptibly(ctx, func() ([]byte, error) { return readSampleFile(path, stdin) })
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, usageError("read the sample: %v", err)
	}
	return body, nil
}

func readSampleFile(path string, input io.Reader) ([]byte, error) {
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		input = file
	}

	body, err := io.ReadAll(io.LimitReader(input, maxSampleBytes+1))
	if len(body) > maxSampleBytes {
		return nil, errors.New("it exceeds 25 MiB, which no connector takes; check that it is the right file")
	}
	return body, err
}

func (r sampleReport) write(w io.Writer) {
	if len(r.Results) == 0 {
		printf(w, "%s %s: the batch has no elements\n", r.Kind, r.Name)
	}

	for i, result := range r.Results {
		position := ""
		if len(r.Results) > 1 {
			position = fmt.Sprintf(", %d of %d", i+1, len(r.Results))
		}
		printf(w, "%s %s%s: %s\n", r.Kind, r.Name, position, result.Outcome)
		writeSampleResult(w, result)
	}

	for _, note := range r.Notes {
		printf(w, "note: %s\n", note)
	}
}

func writeSampleResult(w io.Writer, result host.Result) {
	field := func(label, value string) {
		if value != "" {
			printf(w, "  %-16s %s\n", label, value)
		}
	}

	if result.Status != 0 {
		field("status", number(int64(result.Status)))
	}
	field("reason", result.Reason)
	field("queue", result.Queue)
	field("table", result.Table)
	field("address", result.Address)
	field("idempotency key", result.IdempotencyKey)
	field("key", result.Key)
	field("topic", result.Topic)
	for _, name := range slices.Sorted(maps.Keys(result.Headers)) {
		field("header", name+": "+result.Headers[name])
	}
	field("encoding", result.Encoding)

	var compact bytes.Buffer
	if err := json.Compact(&compact, result.Payload); err != nil {
		field("payload", string(result.Payload))
		return
	}
	field("payload", compact.String())
}
