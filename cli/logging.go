package cli

import (
	"bytes"
	"io"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/grpclog"

	"waggle/feature/audittrail"
	"waggle/internal/lib/logbuffer"
)

const (
	// logBufferBytes bounds what waits for the reader of one stream.
	logBufferBytes = 4 << 20
	// logFlushTimeout is how long an exit waits for that reader.
	logFlushTimeout = 2 * time.Second
)

// processLogs holds the buffers in front of the process's own standard streams.
type processLogs struct {
	mu      sync.Mutex // guards what follows
	buffers []*logbuffer.Writer
}

// protect keeps a long-running command from being stalled or killed by the reader of its log. Results on standard
// output, and the reports of other commands, must not be lost: a command waits for their reader and ends with it.
func (p *processLogs) protect(s *Session, command string) {
	name, _, _ := strings.Cut(command, " ")
	switch name {
	case "serve", "dev":
		// Unlike signal.Ignore, this is not inherited by child processes.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
		s.Stdout, s.Stderr = p.buffer(os.Stdout), p.buffer(os.Stderr)
		redirectLibraries(s.Stderr)
	case "migrate", "copy", "bench", "pop", "tail":
		if !writesToTerminal(os.Stderr) { // a progress bar needs the terminal itself
			s.Stderr = p.buffer(withoutSIGPIPE(os.Stderr))
		}
	}
}

func (p *processLogs) buffer(out io.Writer) io.Writer {
	p.mu.Lock()
	defer p.mu.Unlock()

	buffer := logbuffer.New(out, logBufferBytes, droppedNotice)
	buffer.Prefer(`"msg":"` + audittrail.LogMessage)
	p.buffers = append(p.buffers, buffer)
	return buffer
}

// flush precedes every exit.
func (p *processLogs) flush() {
	p.mu.Lock()
	buffers := p.buffers
	p.mu.Unlock()

	deadline := time.Now().Add(logFlushTimeout)
	for _, buffer := range buffers {
		buffer.Flush(time.Until(deadline))
	}
}

// withoutSIGPIPE returns a duplicate of the file. Go ends a process for a broken pipe only on descriptors 1 and 2.
func withoutSIGPIPE(file *os.File) *os.File {
	duplicate, err := syscall.Dup(int(file.Fd()))
	if err != nil {
		return file
	}

	syscall.CloseOnExec(duplicate)
	return os.NewFile(uintptr(duplicate), file.Name())
}

// redirectLibraries covers those that write to standard error by themselves. The log package also serves log/slog and
// net/http.
func redirectLibraries(out io.Writer) {
	log.SetOutput(out)

	switch strings.ToLower(os.Getenv("GRPC_GO_LOG_SEVERITY_LEVEL")) {
	case "info":
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(out, io.Discard, io.Discard))
	case "warning":
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, out, io.Discard))
	default:
		grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, out))
	}
}

func droppedNotice(lines int) []byte {
	var line bytes.Buffer
	newLogger(&line, "warn").Warn("log lines were dropped", zap.String("code", "WG0085"), zap.Int("lines", lines))
	return line.Bytes()
}
