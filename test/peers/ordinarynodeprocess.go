package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

var errNodeExited = errors.New("the Node.js process exited; see its output above")

// nodeSetup is the argument of typescript/main.js.
type nodeSetup struct {
	System string `json:"system"`
	// URLs are those of the brokers, or that of the database.
	URLs    []string `json:"urls"`
	Queues  []string `json:"queues"`
	Workers int      `json:"workers"`
	Group   string   `json:"group"`
}

// nodeCommand is a line of its input.
type nodeCommand struct {
	ID          int        `json:"id"`
	Verb        string     `json:"verb"`
	Producer    int        `json:"producer"`
	Queue       string     `json:"queue,omitempty"`
	Items       []nodeItem `json:"items,omitempty"`
	Concurrency int        `json:"concurrency,omitempty"`
}

type nodeItem struct {
	Key  string `json:"key"`
	Data job    `json:"data"`
}

// nodeEvent is a line of its output. With a job, a handler has started, and waits for the command "finish" with the ID.
// Without one, the command with the ID has succeeded.
type nodeEvent struct {
	ID  int  `json:"id"`
	Job *job `json:"job"`
}

// nodeProcess is a running typescript/main.js. It is safe for concurrent use.
type nodeProcess struct {
	command *exec.Cmd
	// exited is closed when the process and the handlers of its jobs have ended.
	exited chan struct{}

	writing sync.Mutex // guards input
	input   *json.Encoder

	mu      sync.Mutex // guards the rest
	lastID  int
	pending map[int]chan struct{}
	handle  func(job)
}

func startNode(ctx context.Context, setup nodeSetup) (*nodeProcess, error) {
	argument, err := json.Marshal(setup)
	if err != nil {
		return nil, err
	}

	command := exec.CommandContext(ctx, "node", filepath.Join(nodeFolder, "main.js"), string(argument))
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}

	p := &nodeProcess{
		command: command,
		exited:  make(chan struct{}),
		input:   json.NewEncoder(input),
		pending: map[int]chan struct{}{},
	}
	go p.read(output)
	return p, nil
}

// call returns when the command has succeeded.
func (p *nodeProcess) call(ctx context.Context, command nodeCommand) error {
	done := make(chan struct{})
	p.mu.Lock()
	p.lastID++
	command.ID = p.lastID
	p.pending[command.ID] = done
	p.mu.Unlock()

	p.write(command)
	select {
	case <-done:
		return nil
	case <-p.exited:
		return errNodeExited
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *nodeProcess) setHandler(handle func(job)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handle = handle
}

func (p *nodeProcess) stop() {
	_ = p.command.Process.Kill()
	<-p.exited
}

func (p *nodeProcess) write(command nodeCommand) {
	p.writing.Lock()
	defer p.writing.Unlock()
	_ = p.input.Encode(command) // it fails only if the process has exited, which call reports
}

// read dispatches events until the output ends or has something else.
func (p *nodeProcess) read(output io.Reader) {
	var handlers sync.WaitGroup
	events := json.NewDecoder(output)
	for {
		var event nodeEvent
		if err := events.Decode(&event); err != nil {
			break
		}
		p.dispatch(event, &handlers)
	}

	_ = p.command.Process.Kill()
	_ = p.command.Wait()
	handlers.Wait()
	close(p.exited)
}

func (p *nodeProcess) dispatch(event nodeEvent, handlers *sync.WaitGroup) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if event.Job == nil {
		close(p.pending[event.ID])
		delete(p.pending, event.ID)
		return
	}

	handle := p.handle
	handlers.Go(func() {
		handle(*event.Job)
		p.write(nodeCommand{ID: event.ID, Verb: "finish"})
	})
}
