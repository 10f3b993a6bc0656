package cli

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	terminalPollInterval = time.Second
	// hangupWindow is how long after the terminal was last seen a SIGHUP is taken for the news that it has closed.
	hangupWindow = 5 * time.Second
)

// handleSignals calls stop at the first signal that asks for it, and ends the process at the second.
func (s *Session) handleSignals(stop func()) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(signals, syscall.SIGHUP)
	}

	go func() {
		for s.isReload(<-signals) {
			// The command has its own channel for these.
		}
		stop()

		for <-signals == syscall.SIGHUP {
			// The shell and the kernel both send one when a terminal closes.
		}
		_, _ = fmt.Fprintln(s.logs.buffer(withoutSIGPIPE(os.Stderr)), "waggle: forced shutdown")
		if do := s.beforeForcedEnd.Load(); do != nil {
			(*do)()
		}
		s.logs.flush()
		os.Exit(ExitFailed)
	}()
}

// reloadOnHangup makes SIGHUP a request to reload. It still stops the command if the terminal has just closed.
func (s *Session) reloadOnHangup() (requests <-chan os.Signal, end func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)

	watch := watchTerminal(hasTerminal)
	s.terminal.Store(watch)
	return hangups, func() {
		watch.stop()
		signal.Stop(hangups)
	}
}

func (s *Session) isReload(received os.Signal) bool {
	watch := s.terminal.Load()
	return received == syscall.SIGHUP && watch != nil && !watch.hasJustClosed()
}

// terminalWatch tells the SIGHUP of a closing terminal from one that is sent to a process that has outlived it.
type terminalWatch struct {
	isOpen func() bool
	// lost is nil unless the terminal has been found closed.
	lost atomic.Pointer[time.Time]
	// had says that the process has started with a terminal.
	had  bool
	done chan struct{}
}

func watchTerminal(isOpen func() bool) *terminalWatch {
	w := &terminalWatch{isOpen: isOpen, had: isOpen(), done: make(chan struct{})}
	if w.had {
		go w.poll()
	}
	return w
}

func (w *terminalWatch) poll() {
	ticker := time.NewTicker(terminalPollInterval)
	defer ticker.Stop()

	for w.isOpen() {
		select {
		case <-ticker.C:
		case <-w.done:
			return
		}
	}
	w.lost.Store(new(time.Now()))
}

func (w *terminalWatch) stop() { close(w.done) }

func (w *terminalWatch) hasJustClosed() bool {
	if lost := w.lost.Load(); lost != nil {
		return time.Since(*lost) < hangupWindow
	}
	return w.had && !w.isOpen()
}

// hasTerminal reports whether the process has a controlling terminal. A lack of file descriptors is no sign that it
// has closed.
func hasTerminal() bool {
	terminal, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
	}

	_ = terminal.Close() // nothing was written
	return true
}
