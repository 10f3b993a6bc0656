package jsonata

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"waggle/feature/connector"
)

const (
	// workerName, as the only argument of the program, makes it a worker.
	workerName = "waggle-transform-worker"
	// answerTimeout ends the wait for a worker that is not running. That is never blamed on the message.
	answerTimeout = 2 * time.Minute
	// maxReportBytes is how much of a worker's standard error is kept.
	maxReportBytes = 512
)

// errCrashed says that a request has made a worker panic or overflow its stack.
var errCrashed = errors.New("the worker has crashed")

// request is what the broker sends to a worker.
type request struct {
	// Program identifies the transform. Each has an interpreter of its own.
	Program          uint64
	Expression       string
	Limits           connector.Limits
	CompileOnly      bool
	Input, Variables []byte
}

// response answers a request. A worker also sends an empty one when it has started.
type response struct {
	Output  []byte
	Failure string
	// Exits says that the worker takes no more requests.
	Exits bool
}

// process is the broker's end of a worker.
type process struct {
	command   *exec.Cmd
	requests  *gob.Encoder
	responses *gob.Decoder
	// report may be read once the worker has been stopped.
	report *crashReport
	// expiry runs while the worker is idle.
	expiry *time.Timer
}

// crashReport keeps the start of a worker's standard error, where the Go runtime says why it has ended the worker.
type crashReport struct{ text []byte }

func (c *crashReport) Write(text []byte) (int, error) {
	room := maxReportBytes - len(c.text)
	c.text = append(c.text, text[:min(len(text), room)]...)
	return len(text), nil
}

// blamesRequest is false for a signal, and for a system that has no thread or memory to give. The runtime exits with
// the same status for all of them.
func (c *crashReport) blamesRequest() bool {
	text := string(c.text)
	return strings.HasPrefix(text, "panic: ") || strings.HasPrefix(text, "runtime: goroutine stack exceeds")
}

// ending says how a stopped worker has ended.
func (p *process) ending() string {
	state := p.command.ProcessState.String()
	if line, _, _ := strings.Cut(string(p.report.text), "\n"); line != "" {
		return state + ": " + printable(line)
	}
	return state
}

// startProcess returns a worker that is ready for requests.
func startProcess(ctx context.Context) (*process, error) {
	path, err := executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}

	// The environment holds none of the broker's secrets. The second thread is the watchdog's.
	command := &exec.Cmd{Path: path, Args: []string{workerName}, Env: []string{"TZ=UTC", "GOMAXPROCS=2"}}
	// Signals for the broker's process group would end a worker that has not yet begun to ignore them.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	report := &crashReport{}
	command.Stderr = report

	in, err := command.StdinPipe()
	if err != nil {
		return nil, fmt.Errorf("start a worker: %w", err)
	}
	out, err := command.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("start a worker: %w", errors.Join(err, in.Close()))
	}
	if err := command.Start(); err != nil {
		return nil, fmt.Errorf("start a worker: %w", err)
	}

	p := &process{command: command, requests: gob.NewEncoder(in), responses: gob.NewDecoder(out), report: report}
	if err := p.await(ctx, func() error { return p.responses.Decode(new(response)) }); err != nil {
		p.stop()
		return nil, fmt.Errorf("start a worker: %w (%s)", err, p.ending())
	}
	return p, nil
}

// executable prefers a path that stays valid when an upgrade replaces the file.
func executable() (string, error) {
	if runtime.GOOS == "linux" {
		return "/proc/self/exe", nil
	}
	return os.Executable()
}

// exchange sends a request and returns its response. After an error, the worker has been stopped.
func (p *process) exchange(ctx context.Context, r request) (response, error) {
	var answer response
	err := p.await(ctx, func() error {
		if err := p.requests.Encode(r); err != nil {
			return err
		}
		return p.responses.Decode(&answer)
	})
	if err == nil {
		return answer, nil
	}

	p.stop()
	if p.report.blamesRequest() {
		return response{}, errCrashed
	}
	return response{}, fmt.Errorf("the worker has ended: %w (%s)", err, p.ending())
}

// await runs a call that waits for the worker, and kills the worker if the context ends first.
func (p *process) await(ctx context.Context, call func() error) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	spare := context.AfterFunc(ctx, p.kill)
	err := call()
	if !spare() {
		return context.Cause(ctx)
	}
	return err
}

func (p *process) kill() {
	_ = p.command.Process.Kill() // it may have exited
}

// stop returns when the worker is gone.
func (p *process) stop() {
	p.kill()
	_ = p.command.Wait() // callers read ProcessState
}
