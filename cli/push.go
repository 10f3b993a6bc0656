package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/cli/internal/recordfile"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/fault"
)

// shownRefusals keeps a file of the wrong kind from filling the terminal.
const shownRefusals = 10

// defaultMaxLine is what the tag of MaxLine says.
const defaultMaxLine = 1048576

// PushCmd stores the records of a file.
type PushCmd struct {
	Connection
	Output
	Queue       string        `arg:"" help:"Queue name. The queue is created if it does not exist."`
	File        string        `arg:"" optional:"" default:"-" help:"JSON Lines, JSON, CSV or TSV file, or - for standard input."`
	Partition   string        `xor:"partition" help:"Partition for all lines."`
	PartitionBy string        `xor:"partition" help:"Top-level JSON field to use as each line's partition."`
	Batch       int           `default:"500" help:"Maximum number of lines per request."`
	From        int64         `default:"1" env:"-" help:"Line number to start from, for resuming a push."`
	Source      string        `help:"Source name used to derive transaction IDs. Defaults to the file's absolute path."`
	Concurrency int           `default:"4" help:"Number of concurrent requests. Order within a partition is preserved."`
	MaxLine     int           `default:"1048576" help:"Maximum line length in bytes; longer lines are refused."`
	RetryFor    time.Duration `default:"30s" help:"How long to retry a failed batch after at least one line has been stored."`

	Format string `env:"-" enum:"auto,jsonl,json,array,values,csv,tsv,raw" default:"auto" help:"Format: ${enum}."`

	Encoding      string   `env:"-" help:"Input encoding, such as windows-1251. Detected by default."`
	DryRun        bool     `env:"-" help:"Check the input and show its first messages without contacting a broker."`
	Key           string   `env:"-" xor:"key" help:"Key for all messages."`
	KeyBy         string   `env:"-" xor:"key" help:"Top-level field to use as each message's key. Messages with the same key stay in order."`
	Header        []string `env:"-" sep:"none" placeholder:"NAME=VALUE" help:"Header for all messages. Can be repeated."`
	SchemaVersion uint32   `env:"-" help:"Schema version of the payloads."`

	KeyBase64 string `env:"-" xor:"key" name:"key-base64" help:"Key of any bytes for all messages, in base64."`
	Messages  bool   `env:"-" help:"Read whole messages as pop and tail print them, instead of payloads."`

	Delay time.Duration `env:"-" xor:"when" help:"Deliver the messages after this delay, such as 10m, using timers."`
	At    string        `env:"-" xor:"when" help:"Deliver the messages at this time, using timers. UTC unless it has an offset."`

	DelayBy string `env:"-" xor:"when" help:"Top-level field with each message's delay in milliseconds."`
	AtBy    string `env:"-" xor:"when" help:"Top-level field with each message's delivery time."`
}

// Help explains what the flags cannot.
func (c *PushCmd) Help() string {
	return `Each line of JSON Lines, element of a JSON array or row of a table becomes one message. Format, encoding and
compression are detected; check the result with --dry-run. A line that is invalid JSON, is too
long or lacks the --partition-by field is refused and reported by number. The other lines are stored, and the exit code is 1.

The format values is concatenated JSON, and json is array or values. With raw, the whole input is one message of any
bytes. With --messages, each record has its payload in data, payload or payloadBase64, and may have partition, key,
headers, schemaVersion, wire and transactionId. Flags take precedence.

A line's transactionId is a hash of the source name, line number and text. Pushing the same source again within the
queue's deduplication window creates no duplicates, so you can rerun an interrupted push or resume it with --from.
For delayed messages, the window starts at their delivery.
Do not add or remove lines in between: lines with new numbers are stored again.
The source name defaults to the file's absolute path. To store identical lines from files with the same path, for example
on several hosts, give each file its own --source. Standard input and pipes get a new source name on every run unless
--source is set; an interrupted push prints the name to resume with.`
}

// pushReport is the answer of the command.
type pushReport struct {
	Queue      string `json:"queue"`
	Source     string `json:"source"`
	Stored     int64  `json:"stored"`
	Duplicates int64  `json:"duplicates"`
	Refused    int64  `json:"refused"`
	// Buffered is the part of Stored that is in a broker's spool.
	Buffered int64 `json:"buffered,omitempty"`
	// Scheduled means that the messages were stored as timers.
	Scheduled bool `json:"scheduled,omitempty"`
	// Failed lines were read but not stored because the push was cut off.
	Failed int64 `json:"failed"`
	// ResumeFrom is the first line that is not stored: the first refused or failed one, else the one after the last.
	ResumeFrom int64             `json:"resumeFrom"`
	Resume     string            `json:"resume"`
	Format     recordfile.Format `json:"format"`
	// WouldStore is set instead of Stored by a dry run.
	WouldStore *int64 `json:"wouldStore,omitempty"`
}

// write prints the result. Resuming is suggested only after an interruption: refused lines invite edits that change line numbers.
func (r *pushReport) write(w io.Writer, preview []string, interrupted bool) {
	if r.WouldStore != nil {
		for _, payload := range preview {
			printf(w, "%s\n", payload)
		}
		fmt.Fprintf(w, "dry run: format %s, would store %d, refused %d\n", r.Format, *r.WouldStore, r.Refused)
		return
	}
	fmt.Fprintf(w, "stored %d, duplicates %d, refused %d, failed %d\n", r.Stored, r.Duplicates, r.Refused, r.Failed)
	if r.Scheduled && r.Stored+r.Duplicates > 0 {
		printf(w, "the messages are scheduled; see `waggle timer list %s`\n", show.ShellWord(r.Queue))
	}
	if r.Buffered > 0 {
		fmt.Fprintf(w, "buffered %d of the stored messages on broker disks; consumers receive them after replay (see `waggle spool status`)\n", r.Buffered)
	}
	if r.Refused > 0 && r.Stored+r.Duplicates > 0 {
		fmt.Fprintln(w, "correct the refused lines in a new file and push only that; pushing an edited copy of this input can store messages twice")
	}
	if interrupted {
		fmt.Fprintf(w, "leave the input unchanged and resume with: %s\n", r.Resume)
	}
}

// Run implements the command; it fails when any line was refused or not stored.
func (c *PushCmd) Run(ctx context.Context, s *Session) error {
	if err := c.check(); err != nil {
		return err
	}
	template, err := c.template()
	if err != nil {
		return err
	}
	input, size, err := c.open(s.Stdin)
	if err != nil {
		return err
	}
	defer input.Close()
	source, err := c.source(size < 0)
	if err != nil {
		return err
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := c.applyDelay(&template); err != nil {
		return err
	}

	bar := newProgress(s.Stderr, size)
	defer bar.finish()
	records, err := interruptibly(ctx, func() (*recordfile.Reader, error) { return c.records(input, size >= 0, bar, bar.notice) })
	if err != nil {
		return fmt.Errorf("push: nothing was stored: %w", err)
	}
	refusals := 0
	p := &pipeline{
		client: cl, template: template, partitionBy: c.PartitionBy, keyBy: c.KeyBy, source: source,
		delayBy: c.DelayBy, atBy: c.AtBy, raw: records.Format == recordfile.Raw, messages: c.Messages,
		batch: c.Batch, workers: c.Concurrency, retryFor: c.RetryFor, notice: bar.notice,
		retrying: func(cause fault.Cause) { bar.notice(fmt.Sprintf("push: %v, retrying", cause)) },
		refuse: func(line int64, reason string) {
			if refusals++; refusals <= shownRefusals || c.DryRun {
				bar.notice(fmt.Sprintf("%s %d refused: %s", records.Unit(), line, reason))
			}
		},
	}
	if c.delays() {
		p.batch = min(p.batch, maxTimerBatch)
	}
	var dry dryRun
	if c.DryRun {
		p.client, p.workers = &dry, 1
	}
	failure := p.run(ctx, records, c.From)
	bar.finish()
	if refusals > shownRefusals && !c.DryRun {
		bar.notice(fmt.Sprintf("and %d more; --dry-run lists all", refusals-shownRefusals))
	}

	got := p.report()
	if got.Format = records.Format; c.DryRun {
		got.WouldStore, got.Stored, got.ResumeFrom = new(got.Stored), 0, c.From
	}
	got.Scheduled = c.delays()
	got.Resume = c.resume(cl, source, size < 0, got.ResumeFrom)
	if err := c.print(s.Stdout, got, func(w io.Writer) { got.write(w, dry.preview, failure != nil) }); err != nil {
		return err
	}
	if failure != nil {
		return fmt.Errorf("push: %w", failure)
	}
	if got.Refused > 0 {
		return Fail(ExitFailed, nil)
	}
	return nil
}

func (c *PushCmd) check() error {
	if err := checkName("queue", c.Queue); err != nil {
		return err
	}
	if c.Partition != "" {
		if err := checkName("--partition", c.Partition); err != nil {
			return err
		}
	}
	switch {
	case c.Batch < 1:
		return usageError("--batch %d: must be at least 1", c.Batch)
	case c.From < 1:
		return usageError("--from %d: line numbers start at 1", c.From)
	case c.Concurrency < 1 || c.Concurrency > 256:
		return usageError("--concurrency %d: must be between 1 and 256", c.Concurrency)
	case c.MaxLine < 1:
		return usageError("--max-line %d: must be at least 1", c.MaxLine)
	}
	return c.checkRaw()
}

// open returns the input and its size, -1 when that is unknown.
func (c *PushCmd) open(stdin io.Reader) (io.ReadCloser, int64, error) {
	if c.File == "-" {
		return io.NopCloser(stdin), -1, nil
	}
	file, err := os.Open(c.File)
	if err != nil {
		if json.Valid([]byte(c.File)) {
			return nil, 0, usageError("%s was interpreted as a file name; to push it as a message, "+
				"run: printf %%s %s | waggle push %s", c.File, show.ShellWord(c.File), show.ShellWord(c.Queue))
		}
		return nil, 0, fmt.Errorf("open input: %w", err)
	}
	info, err := file.Stat()
	if err == nil && info.IsDir() {
		err = errors.New(c.File + " is a directory")
	}
	if err != nil {
		return nil, 0, errors.Join(fmt.Errorf("open input: %w", err), file.Close())
	}
	if !info.Mode().IsRegular() {
		return file, -1, nil
	}
	return file, info.Size(), nil
}

// source names what the lines come from. A stream has other lines each time, whatever its path.
func (c *PushCmd) source(stream bool) (string, error) {
	switch {
	case c.Source != "":
		return c.Source, nil
	case stream:
		fresh, err := uuid.NewV7()
		if err != nil {
			return "", fmt.Errorf("generate source name: %w", err)
		}
		return "stream-" + fresh.String(), nil
	}
	path, err := filepath.Abs(c.File)
	if err != nil {
		return "", fmt.Errorf("find absolute path of input: %w", err)
	}
	return path, nil
}

// resume is the command line that goes on with the first line that is not stored.
func (c *PushCmd) resume(cl *client.Client, source string, stream bool, line int64) string {
	words := append([]string{"waggle", "push", show.ShellWord(c.Queue), show.ShellWord(c.File)}, c.words(cl)...)
	if c.MaxLine != defaultMaxLine {
		words = append(words, "--max-line", number(int64(c.MaxLine)))
	}
	flag := func(name, value, unset string) {
		if value != "" && value != unset {
			words = append(words, name, show.ShellWord(value))
		}
	}
	flag("--partition", c.Partition, "")
	flag("--partition-by", c.PartitionBy, "")
	flag("--format", c.Format, "auto")
	flag("--encoding", c.Encoding, "")
	flag("--delay", c.Delay.String(), "0s")
	flag("--at", c.At, "")
	flag("--delay-by", c.DelayBy, "")
	flag("--at-by", c.AtBy, "")
	flag("--key", c.Key, "")
	flag("--key-base64", c.KeyBase64, "")
	flag("--key-by", c.KeyBy, "")
	flag("--schema-version", number(int64(c.SchemaVersion)), "0")
	for _, header := range c.Header {
		flag("--header", header, "")
	}
	if c.Messages {
		words = append(words, "--messages")
	}
	if c.Source != "" || stream {
		words = append(words, "--source", show.ShellWord(source))
	}
	return strings.Join(append(words, "--from", number(line)), " ")
}
