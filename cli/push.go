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
	"golang.org/x/term"

	"waggle/client"
	"waggle/fault"
)

// shownRefusals keeps a file of the wrong kind from filling the terminal.
const shownRefusals = 10

// progressEvery is how often the line of progress is written.
const progressEvery = 100 * time.Millisecond

// defaultMaxLine is what the tag of MaxLine says.
const defaultMaxLine = 1048576

// PushCmd stores JSON lines.
type PushCmd struct {
	Connection
	Output
	Queue       string        `arg:"" help:"Queue name. The queue is created if it does not exist."`
	File        string        `arg:"" optional:"" default:"-" help:"JSON Lines file, or - for standard input."`
	Partition   string        `xor:"partition" help:"Partition for all lines."`
	PartitionBy string        `xor:"partition" help:"Top-level JSON field to use as each line's partition."`
	Batch       int           `default:"500" help:"Maximum number of lines per request."`
	From        int64         `default:"1" env:"-" help:"Line number to start from, for resuming a push."`
	Source      string        `help:"Source name used to derive transaction IDs. Defaults to the file's absolute path."`
	Concurrency int           `default:"4" help:"Number of concurrent requests. Order within a partition is preserved."`
	MaxLine     int           `default:"1048576" help:"Maximum line length in bytes; longer lines are refused."`
	RetryFor    time.Duration `default:"30s" help:"How long to retry a failed batch after at least one line has been stored."`
}

// Help explains what the flags cannot.
func (c *PushCmd) Help() string {
	return `Each line is one JSON value and becomes one message; blank lines are skipped. A line that is invalid JSON, is too
long or lacks the --partition-by field is refused and reported by number. The other lines are stored, and the exit code is 1.

A line's transactionId is a hash of the source name, line number and text. Pushing the same source again within the
queue's deduplication window creates no duplicates, so you can rerun an interrupted push or resume it with --from.
The source name defaults to the file's absolute path. To store identical lines from files with the same path, for example
on several hosts, give each file its own --source. Standard input and pipes get a new source name on every run unless
--source is set; the last line of output shows the name to resume with.`
}

// pushReport is the answer of the command.
type pushReport struct {
	Queue      string `json:"queue"`
	Source     string `json:"source"`
	Stored     int64  `json:"stored"`
	Duplicates int64  `json:"duplicates"`
	Refused    int64  `json:"refused"`
	// Failed lines were read but not stored because the push was cut off.
	Failed int64 `json:"failed"`
	// ResumeFrom is the first line that is not stored: the first refused or failed one, else the one after the last.
	ResumeFrom int64  `json:"resumeFrom"`
	Resume     string `json:"resume"`
}

// Run implements the command; it fails when any line was refused or not stored.
func (c *PushCmd) Run(ctx context.Context, s *Session) error {
	if err := c.check(); err != nil {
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

	bar := newProgress(s.Stderr, size)
	refusals := 0
	p := &pipeline{
		client: cl, queue: c.Queue, partition: c.Partition, partitionBy: c.PartitionBy, source: source,
		batch: c.Batch, workers: c.Concurrency, retryFor: c.RetryFor, progress: bar.add,
		retrying: func(cause fault.Cause) {
			bar.clear()
			fmt.Fprintf(s.Stderr, "waggle: push: %v, retrying\n", cause)
		},
		refuse: func(line int64, reason string) {
			if refusals++; refusals > shownRefusals {
				return
			}
			bar.clear()
			fmt.Fprintf(s.Stderr, "waggle: line %d refused: %s\n", line, reason)
		},
	}
	failure := p.run(ctx, newLineReader(input, c.MaxLine), c.From)
	bar.clear()
	if refusals > shownRefusals {
		fmt.Fprintf(s.Stderr, "waggle: and %d more\n", refusals-shownRefusals)
	}

	got := p.report()
	got.Resume = c.resume(cl, source, size < 0, got.ResumeFrom)
	if err := c.print(s.Stdout, got, func(w io.Writer) {
		fmt.Fprintf(w, "stored %d, duplicates %d, refused %d, failed %d\nresume with: %s\n",
			got.Stored, got.Duplicates, got.Refused, got.Failed, got.Resume)
	}); err != nil {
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
	return nil
}

// open returns the input and its size, -1 when that is unknown.
func (c *PushCmd) open(stdin io.Reader) (io.ReadCloser, int64, error) {
	if c.File == "-" {
		return io.NopCloser(stdin), -1, nil
	}
	file, err := os.Open(c.File)
	if err != nil {
		if json.Valid([]byte(c.File)) {
			return nil, 0, usageError("%s was interpreted as a file name; to push it as a message, run: printf %%s %s | waggle push %s", c.File, shellWord(c.File), shellWord(c.Queue))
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
	words := append([]string{"waggle", "push", shellWord(c.Queue), shellWord(c.File)}, c.words(cl)...)
	if c.MaxLine != defaultMaxLine {
		words = append(words, "--max-line", number(int64(c.MaxLine)))
	}
	if c.Partition != "" {
		words = append(words, "--partition", shellWord(c.Partition))
	}
	if c.PartitionBy != "" {
		words = append(words, "--partition-by", shellWord(c.PartitionBy))
	}
	if c.Source != "" || stream {
		words = append(words, "--source", shellWord(source))
	}
	return strings.Join(append(words, "--from", number(line)), " ")
}

// progress is a line that is written anew on a terminal, and nothing elsewhere.
type progress struct {
	w           io.Writer // nil where there is no terminal
	done, size  int64
	lastWritten time.Time
}

func newProgress(w io.Writer, size int64) *progress {
	file, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return &progress{}
	}
	return &progress{w: w, size: size}
}

// add counts bytes of input that are done with. size is below zero where it is not known.
func (p *progress) add(bytes int) {
	p.done += int64(bytes)
	if p.w == nil || time.Since(p.lastWritten) < progressEvery {
		return
	}
	p.lastWritten = time.Now()
	share := ""
	if p.size > 0 {
		share = fmt.Sprintf(", %d %%", 100*p.done/p.size)
	}
	_, _ = fmt.Fprintf(p.w, "\rpushing: %.1f MB%s", float64(p.done)/1e6, share)
}

// clear makes room for a line of text.
func (p *progress) clear() {
	if p.w != nil {
		_, _ = io.WriteString(p.w, "\r\x1b[K")
	}
}
