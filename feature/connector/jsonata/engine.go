// Package jsonata evaluates JSONata expressions with the reference implementation, which runs on goja.
//
// An interpreter inside the broker could not be stopped in a built-in function, and its memory could not be limited.
// So expressions run in worker processes: copies of this program, which the package's init function takes over. A
// worker evaluates one expression at a time, measures its own processor time and memory, and exits when it exceeds
// either. See decision 27 in docs/internals/decisions.md.
//
// engine.go and process.go run in the broker. worker.go, watchdog.go, interpreter.go, numbers.go and adapter.js run in
// a worker. Only cli and tests import this package, so that applications that embed a broker do not link it.
package jsonata

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"waggle/feature/connector"
	"waggle/internal/lib/budget"
)

const (
	minWorkers, maxWorkers = 2, 8
	// idleTimeout is how long an unused worker stays.
	idleTimeout = time.Minute
	// maxWait bounds the wait for a free worker.
	maxWait = 30 * time.Second
	// compileTime is the processor time for checking an expression.
	compileTime = 5 * time.Second
	// maxFailureRunes bounds an error, which can quote the payload.
	maxFailureRunes = 400
)

var errBusy = fmt.Errorf("no worker was free for %v; add processors or brokers, or simplify the expressions", maxWait)

// programs numbers the compiled expressions.
var programs atomic.Uint64

// Engine is a pool of workers. It starts them when they are needed, and they end when they are idle or the program
// ends.
type Engine struct {
	// workers is the size of the pool.
	workers int64
	// memory bounds the memory limits of the running evaluations. It holds baseMemory for each worker.
	memory *budget.Budget

	mu sync.Mutex // guards idle
	// idle is a stack, so that a light load keeps few workers.
	idle []*process
}

// New returns an engine with a worker for each processor, from 2 to 8.
func New() *Engine {
	workers := int64(min(max(runtime.GOMAXPROCS(0), minWorkers), maxWorkers))
	return &Engine{workers: workers, memory: budget.New(workers * baseMemory)}
}

// Compile implements connector.Compiler.
func (e *Engine) Compile(expression string, limits connector.Limits) (connector.Program, error) {
	program := request{Program: programs.Add(1), Expression: expression, Limits: limits}

	check := program
	check.CompileOnly = true
	if _, err := e.run(context.Background(), check); err != nil {
		return nil, err
	}

	return func(ctx context.Context, input, variables []byte) ([]byte, error) {
		evaluation := program
		evaluation.Input, evaluation.Variables = input, variables
		return e.run(ctx, evaluation)
	}, nil
}

// Close stops the idle workers. The engine remains usable.
func (e *Engine) Close() {
	e.mu.Lock()
	idle := e.idle
	e.idle = nil
	e.mu.Unlock()

	for _, worker := range idle {
		worker.expiry.Stop()
		worker.stop()
	}
}

// admit waits until the pool has memory for an evaluation. One that may need more than the pool has runs alone.
func (e *Engine) admit(ctx context.Context, inputBytes int) (release func(), err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, maxWait, errBusy)
	defer cancel()

	share := min(memoryLimit(inputBytes), e.workers*baseMemory)
	hold := e.memory.NewHold()
	if hold.Acquire(ctx, share) != nil {
		return nil, context.Cause(ctx)
	}
	return hold.Release, nil
}

func (e *Engine) run(ctx context.Context, r request) ([]byte, error) {
	release, err := e.admit(ctx, len(r.Input))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", connector.ErrEngineUnavailable, err)
	}
	defer release()

	answer, err := e.ask(ctx, e.takeIdle(), r)
	if err != nil && ctx.Err() == nil {
		answer, err = e.ask(ctx, nil, r) // only a second crash is blamed on the message
	}

	switch {
	case errors.Is(err, errCrashed):
		return nil, errors.New("the evaluation has crashed the engine twice; simplify the expression")
	case err != nil:
		return nil, fmt.Errorf("%w: %w", connector.ErrEngineUnavailable, err)
	case answer.Failure != "":
		return nil, errors.New(printable(answer.Failure))
	}
	return answer.Output, nil
}

// ask sends a request to a worker, or to a new one if worker is nil. It then keeps or stops the worker.
func (e *Engine) ask(ctx context.Context, worker *process, r request) (answer response, err error) {
	if ctx.Err() != nil {
		e.keep(worker)
		return response{}, context.Cause(ctx)
	}
	if worker == nil {
		worker, err = startProcess(ctx)
		if err != nil {
			return response{}, err
		}
	}

	answer, err = worker.exchange(ctx, r)
	switch {
	case err != nil:
		return response{}, err
	case answer.Exits:
		worker.stop()
	default:
		e.keep(worker)
	}
	return answer, nil
}

// takeIdle returns nil if no worker is idle.
func (e *Engine) takeIdle() *process {
	e.mu.Lock()
	defer e.mu.Unlock()

	if len(e.idle) == 0 {
		return nil
	}
	worker := e.idle[len(e.idle)-1]
	e.idle = e.idle[:len(e.idle)-1]
	worker.expiry.Stop()
	return worker
}

func (e *Engine) keep(worker *process) {
	if worker == nil {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.idle = append(e.idle, worker)
	worker.expiry = time.AfterFunc(idleTimeout, func() { e.expire(worker) })
}

// expire stops a worker unless it is in use again.
func (e *Engine) expire(worker *process) {
	e.mu.Lock()
	i := slices.Index(e.idle, worker)
	if i >= 0 {
		e.idle = slices.Delete(e.idle, i, i+1)
	}
	e.mu.Unlock()

	if i >= 0 {
		worker.stop()
	}
}

// printable makes an error fit for a terminal, a header and a text column.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, fmt.Sprintf("%.*s", maxFailureRunes, text))
}
