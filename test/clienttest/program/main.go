// Program is the Go subject of the scenarios. Package clienttest describes its protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"waggle/client"
	"waggle/client/worker"
	"waggle/test/clienttest"
)

// program holds what commands and handlers share.
type program struct {
	clienttest.Options
	client *client.Client
	values *client.Stream[any]
	bytes  *client.Stream[[]byte]

	// released is closed by the first release command.
	released  chan struct{}
	loadEnded atomic.Bool

	mu   sync.Mutex // guards runs
	runs map[string]int
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	p := &program{released: make(chan struct{}), runs: map[string]int{}}
	if err := json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &p.Options); err != nil {
		return err
	}

	config := client.Config{URLs: p.URLs, NoDiscovery: p.NoDiscovery, Token: p.Token}
	if p.TokenFile != "" {
		config.RefreshToken = p.readToken
	}
	c, err := client.New(config)
	if err != nil {
		return err
	}
	defer c.Close()

	p.client = c
	p.values = client.NewStream[any](c, p.Queue)
	p.bytes = client.NewStreamWithCodec(c, p.Queue, client.BytesCodec{})

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() {
		p.obey(ctx)
		stop()
	}()

	if p.Worker == nil && p.Pool == nil {
		<-ctx.Done()
		return nil
	}
	err = p.work(ctx)
	report(clienttest.Event{Kind: clienttest.Stopped, Error: errorName(err)})
	return err
}

// obey runs commands until standard input ends.
func (p *program) obey(ctx context.Context) {
	release := sync.OnceFunc(func() { close(p.released) })
	input := json.NewDecoder(os.Stdin)
	for {
		var command clienttest.Command
		if input.Decode(&command) != nil {
			return
		}

		switch {
		case command.Release:
			release()
		case command.Send != nil:
			go p.send(ctx, *command.Send)
		case command.Load != nil:
			go p.load(ctx, *command.Load)
		case command.HoldMs > 0:
			go p.holdAndIncrement(ctx, milliseconds(command.HoldMs))
		case command.Use != "":
			go p.use(ctx, command.Use)
		case command.Submit != nil:
			go p.submit(ctx, *command.Submit)
		case command.Status != "", command.Cancel != "", command.Wait != "":
			go func() { reportOrFail(p.ask(ctx, command)) }()
		case command.EndLoad:
			p.loadEnded.Store(true)
		}
	}
}

func (p *program) readToken(context.Context) (string, error) {
	token, err := os.ReadFile(p.TokenFile)
	report(clienttest.Event{Kind: clienttest.TokenRead})
	return string(token), err
}

func report(event clienttest.Event) {
	event.At = float64(time.Now().UnixMicro()) / 1e3

	// The encoder makes one write, and a file serializes its writes.
	if err := json.NewEncoder(os.Stdout).Encode(event); err != nil {
		log.Fatal(err)
	}
}

// errorName returns the name that the error has in the other languages, or else its text.
func errorName(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, client.ErrLeaseLost):
		return "LeaseLostError"
	case errors.Is(err, worker.ErrJobCancelled):
		return "JobCancelledError"
	case errors.Is(err, client.ErrDeliveryMismatch):
		return "DeliveryMismatchError"
	case errors.Is(err, client.ErrFilterConflict):
		return "FilterConflictError"
	case errors.Is(err, client.ErrUnsupported):
		return "UnsupportedError"
	case errors.Is(err, client.ErrUnauthorized):
		return "UnauthorizedError"
	case errors.Is(err, client.ErrForbidden):
		return "ForbiddenError"
	case errors.Is(err, client.ErrInvalid):
		return "InvalidRequestError"
	}
	return err.Error()
}

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }
