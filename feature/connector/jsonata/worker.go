package jsonata

import (
	"encoding/gob"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// maxInterpreters bounds the transforms that a worker keeps compiled.
const maxInterpreters = 32

// init turns the program into a worker if it was started as one. This way, no main function or test needs to know.
func init() {
	if len(os.Args) != 1 || os.Args[0] != workerName {
		return
	}

	// These are meant for the broker, which needs its workers while it stops. A worker ends with its input.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)

	// An init function is locked to its thread, which makes scheduling slower.
	ended := make(chan error)
	go func() { ended <- serve(os.Stdin, os.Stdout) }()
	if err := <-ended; !errors.Is(err, io.EOF) {
		os.Exit(1)
	}
	os.Exit(0)
}

// worker answers requests, one at a time.
type worker struct {
	scripts      *scripts
	interpreters map[uint64]*interpreter
	watchdog     *watchdog
}

func serve(in io.Reader, out io.Writer) error {
	compiled, err := compileScripts()
	if err != nil {
		return err
	}

	requests, responses := gob.NewDecoder(in), gob.NewEncoder(out)
	w := &worker{scripts: compiled, interpreters: map[uint64]*interpreter{}}
	w.watchdog = newWatchdog(func(failure string) {
		_ = responses.Encode(response{Failure: failure, Exits: true}) // the broker may be gone
		os.Exit(0)
	})

	answer := response{}
	for {
		if err := responses.Encode(answer); err != nil {
			return err
		}
		w.watchdog.collect()

		var r request
		if err := requests.Decode(&r); err != nil {
			return err
		}

		answer = response{}
		answer.Output, err = w.handle(r)
		if err != nil {
			answer.Failure = err.Error()
		}
	}
}

func (w *worker) handle(r request) ([]byte, error) {
	w.watchdog.start(len(r.Input))
	defer w.watchdog.stop()

	if r.CompileOnly {
		w.watchdog.limitTime(compileTime)
	}
	program, err := w.interpreter(r)
	if err != nil || r.CompileOnly {
		return nil, err
	}

	if err := program.load(r.Input, r.Variables); err != nil {
		return nil, err
	}
	w.watchdog.limitTime(r.Limits.Time)
	return program.evaluate()
}

func (w *worker) interpreter(r request) (*interpreter, error) {
	if known := w.interpreters[r.Program]; known != nil {
		return known, nil
	}

	created, err := w.scripts.newInterpreter(r.Expression, r.Limits)
	if err != nil {
		return nil, err
	}

	for other := range w.interpreters {
		if len(w.interpreters) >= maxInterpreters {
			delete(w.interpreters, other)
		}
	}
	w.interpreters[r.Program] = created
	return created, nil
}
