package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"time"
)

const (
	// maxClientLine bounds the bytes of a line that a client process writes.
	maxClientLine = 16 << 20
	// maxUnreadLines bounds the lines that wait to be read. A process that writes more is blocked.
	maxUnreadLines = 1 << 14
	// clientStopTimeout is the time from SIGTERM to SIGKILL.
	clientStopTimeout = 5 * time.Second
)

var errClientExited = errors.New("a client process exited; see its output above")

// clientCommand returns the command of a Python or Node.js process that runs in the folder. The paths of both
// the folder and the program start at test/peers.
func clientCommand(folder, program string, arguments ...string) *exec.Cmd {
	command := exec.Command(program, arguments...)
	command.Dir = folder
	if command.Err == nil {
		command.Path, command.Err = filepath.Abs(command.Path)
		command.Args[0] = command.Path // Python finds its environment from this
	}
	command.Stderr = os.Stderr
	// With the caller's variables, a system could export telemetry or use another database.
	command.Env = []string{}
	return command
}

// clientProcesses are running senders or workers, whose lines of output are read as one sequence.
type clientProcesses struct {
	processes []*exec.Cmd
	// input is that of the first process.
	input *json.Encoder
	lines chan clientLine
	// stopped releases the readers of the processes' output.
	stopped chan struct{}
	readers sync.WaitGroup
}

// clientLine is a line of output, or errClientExited after the last line of a process.
type clientLine struct {
	text string
	err  error
}

// startClients starts the commands. Only the first gets input.
func startClients(first *exec.Cmd, others ...*exec.Cmd) (*clientProcesses, error) {
	input, err := first.StdinPipe()
	if err != nil {
		return nil, err
	}

	c := &clientProcesses{
		input:   json.NewEncoder(input),
		lines:   make(chan clientLine, maxUnreadLines),
		stopped: make(chan struct{}),
	}
	for _, command := range append([]*exec.Cmd{first}, others...) {
		if err := c.start(command); err != nil {
			c.stop()
			return nil, err
		}
	}
	return c, nil
}

func (c *clientProcesses) start(command *exec.Cmd) error {
	output, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}

	c.processes = append(c.processes, command)
	c.readers.Go(func() {
		lines := bufio.NewScanner(output)
		lines.Buffer(nil, maxClientLine)
		for lines.Scan() {
			c.deliver(clientLine{text: lines.Text()})
		}

		c.deliver(clientLine{err: errors.Join(errClientExited, lines.Err())})
		_ = command.Wait()
	})
	return nil
}

func (c *clientProcesses) deliver(line clientLine) {
	select {
	case c.lines <- line:
	case <-c.stopped:
	}
}

// write sends a line of JSON to the first process.
func (c *clientProcesses) write(value any) error {
	if err := c.input.Encode(value); err != nil {
		return fmt.Errorf("write to the sender: %w", err)
	}
	return nil
}

// read decodes the next line as JSON.
func (c *clientProcesses) read(ctx context.Context, value any) error {
	line, err := c.nextLine(ctx)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(line), value); err != nil {
		return fmt.Errorf("decode the line %q: %w", line, err)
	}
	return nil
}

// skipLines returns when the processes have written that many lines.
func (c *clientProcesses) skipLines(ctx context.Context, count int) error {
	for received := range count {
		if _, err := c.nextLine(ctx); err != nil {
			return fmt.Errorf("after %d of %d reports: %w", received, count, err)
		}
	}
	return nil
}

func (c *clientProcesses) nextLine(ctx context.Context) (string, error) {
	select {
	case line := <-c.lines:
		return line.text, line.err
	case <-time.After(stallTimeout):
		return "", fmt.Errorf("no progress for %v", stallTimeout)
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (c *clientProcesses) hasUnreadLines() bool { return len(c.lines) > 0 }

func (c *clientProcesses) pids() []int {
	var pids []int
	for _, command := range c.processes {
		pids = append(pids, command.Process.Pid)
	}
	return pids
}

// stop lets the processes end their children, and waits for them. It does nothing on nil.
func (c *clientProcesses) stop() {
	if c == nil {
		return
	}

	close(c.stopped)
	c.signal(syscall.SIGTERM)
	kill := time.AfterFunc(clientStopTimeout, func() { c.signal(os.Kill) })
	defer kill.Stop()
	c.readers.Wait()
}

func (c *clientProcesses) signal(signal os.Signal) {
	for _, command := range c.processes {
		_ = command.Process.Signal(signal) // it fails only if the process has exited
	}
}
