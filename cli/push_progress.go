package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"waggle/cli/internal/show"
)

// progressEvery is how often the progress line is redrawn.
const progressEvery = 100 * time.Millisecond

// progress shows on a terminal how much input has been read, and prints notices above that line.
type progress struct {
	mu          sync.Mutex // guards everything
	w           io.Writer
	drawn       bool  // whether there is a progress line
	done, size  int64 // size is negative if unknown
	lastWritten time.Time
}

func newProgress(w io.Writer, size int64) *progress {
	return &progress{w: w, size: size, drawn: writesToTerminal(w)}
}

// Write counts input.
func (p *progress) Write(data []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done += int64(len(data)); p.drawn && time.Since(p.lastWritten) >= progressEvery {
		p.lastWritten = time.Now()
		share := ""
		if p.size > 0 {
			share = fmt.Sprintf(", %d %%", 100*p.done/p.size)
		}
		_, _ = fmt.Fprintf(p.w, "\rpushing: %.1f MB%s", float64(p.done)/1e6, share)
	}
	return len(data), nil
}

func (p *progress) notice(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	printf(p.w, "waggle: %s\n", text)
}

// finish removes the progress line for good.
func (p *progress) finish() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clear()
	p.drawn = false
}

func (p *progress) clear() {
	if p.drawn {
		_, _ = io.WriteString(p.w, "\r\x1b[K")
	}
}

// show draws a bar for work that is counted by the caller.
func (p *progress) show(label string, done, total int64) {
	const width = 30
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.drawn && total > 0 && time.Since(p.lastWritten) >= progressEvery {
		p.lastWritten = time.Now()
		p.clear()
		_, _ = fmt.Fprintf(p.w, "%.24s [%-*s] %d/%d",
			show.EscapeValue(label), width, strings.Repeat("=", int(width*done/total)), done, total)
	}
}
