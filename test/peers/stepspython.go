package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"
)

// The paths are relative to test/peers.
const (
	pythonEnvironment = "../../bin/peers-python"
	pythonProgram     = pythonEnvironment + "/bin/python"
)

var errPythonExited = errors.New("a Python process exited; see its output above")

// installPythonPackages creates a virtual environment with python/requirements.txt, or brings it up to date.
func installPythonPackages(ctx context.Context) error {
	var commands [][]string
	if _, err := os.Stat(pythonEnvironment + "/bin/pip"); err != nil {
		commands = append(commands, []string{"python3", "-m", "venv", pythonEnvironment})
	}
	commands = append(commands, []string{
		pythonProgram, "-m", "pip", "install", "--disable-pip-version-check", "-r", "python/requirements.txt",
	})

	for _, words := range commands {
		command := exec.CommandContext(ctx, words[0], words[1:]...)
		if output, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w; install Python 3.15 or later, and run in test/peers\n%s", command, err, output)
		}
	}
	return nil
}

// pythonClients are the sender and the workers of one system, each a running python/main.py.
type pythonClients struct {
	system, url string
	handlers    int

	processes []*exec.Cmd
	// orders is the sender's input.
	orders io.Writer
	// reports has a value for each line that a process writes: nil, or errPythonExited after its last.
	reports chan error
	// stopped releases the readers of the processes' output.
	stopped chan struct{}
	readers sync.WaitGroup
}

// startPythonClients prepares the system's database, and returns when all processes are ready.
func startPythonClients(ctx context.Context, system, url string, o stepOptions) (*pythonClients, error) {
	p := &pythonClients{
		system:   system,
		url:      url,
		handlers: o.handlers,
		reports:  make(chan error, o.size),
		stopped:  make(chan struct{}),
	}

	if err := p.startAll(ctx, o.workers); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

func (p *pythonClients) startAll(ctx context.Context, workers int) (err error) {
	if err := p.command(ctx, "prepare").Run(); err != nil {
		return fmt.Errorf("prepare the database: %w", err)
	}

	for range workers {
		if err := p.start(p.command(ctx, "worker")); err != nil {
			return err
		}
	}

	sender := p.command(ctx, "sender")
	p.orders, err = sender.StdinPipe()
	if err != nil {
		return err
	}
	if err := p.start(sender); err != nil {
		return err
	}

	return p.awaitReports(ctx, len(p.processes))
}

func (p *pythonClients) command(ctx context.Context, role string) *exec.Cmd {
	arguments := []string{"python/main.py", p.system, role, p.url, strconv.Itoa(p.handlers)}
	command := exec.CommandContext(ctx, pythonProgram, arguments...)
	command.Stderr = os.Stderr
	// With the caller's variables, a system could export telemetry or use another database.
	command.Env = []string{}
	return command
}

func (p *pythonClients) start(command *exec.Cmd) error {
	output, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}

	p.processes = append(p.processes, command)
	p.readers.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			p.report(nil)
		}
		_ = command.Wait()
		p.report(errPythonExited)
	})
	return nil
}

func (p *pythonClients) report(err error) {
	select {
	case p.reports <- err:
	case <-p.stopped:
	}
}

// run submits jobs, and returns when as many handlers have run.
func (p *pythonClients) run(ctx context.Context, jobs int) error {
	if _, err := fmt.Fprintln(p.orders, jobs); err != nil {
		return fmt.Errorf("write to the sender: %w", err)
	}
	return p.awaitReports(ctx, jobs)
}

func (p *pythonClients) awaitReports(ctx context.Context, count int) error {
	for received := range count {
		select {
		case err := <-p.reports:
			if err != nil {
				return err
			}
		case <-time.After(stallTimeout):
			return fmt.Errorf("no progress after %d of %d reports", received, count)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (p *pythonClients) pids() []int {
	var pids []int
	for _, command := range p.processes {
		pids = append(pids, command.Process.Pid)
	}
	return pids
}

func (p *pythonClients) stop() {
	close(p.stopped)
	for _, command := range p.processes {
		_ = command.Process.Kill()
	}
	p.readers.Wait()
}
