package task_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/engine"
	"waggle/engine/enginetest"
	"waggle/internal/testkit"
	"waggle/node"
)

const secret = "the secret that signs the tokens of these tests"

// broker is shared by all tests. Its HTTP port needs a token.
var broker *enginetest.Broker

func TestMain(m *testing.M) { goleak.VerifyTestMain(withBroker{m}) }

type withBroker struct{ m *testing.M }

func (w withBroker) Run() int {
	var err error
	broker, err = enginetest.Start(context.Background(), func(config *engine.Config) {
		config.Listen = "127.0.0.1:0"
		config.Configure = func(settings *node.Config) {
			settings.JWTEnabled = true
			settings.JWT.Secret = secret
		}
	})
	if err != nil {
		log.Print(err)
		return 1
	}

	code := w.m.Run()
	if err := broker.Stop(); err != nil {
		log.Print(err)
		return 1
	}
	return code
}

type number struct {
	N int `json:"n"`
}

func (n number) Validate() error {
	if n.N < 0 {
		return errors.New("n must not be negative")
	}
	return nil
}

const unlucky = 13

func double(_ context.Context, args number) (int, error) {
	if args.N == unlucky {
		return 0, errors.New("unlucky")
	}
	return 2 * args.N, nil
}

func collect(ctx context.Context, _ task.None) ([]int, error) {
	outcomes, err := task.Previous[int](ctx)
	if err != nil {
		return nil, err
	}
	return outcomes.Results()
}

var (
	atOnce = task.Backoff(func(int) time.Duration { return 0 })
	silent = slog.New(slog.DiscardHandler)
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newApp(name string, c *client.Client) *task.App {
	return task.NewApp(name, task.Config{Client: c, Logger: silent})
}

func newToken(grants ...string) string {
	claims := jwt.MapClaims{"sub": uuid.NewString(), "waggle_grants": grants, "exp": time.Now().Add(time.Hour).Unix()}
	return must(jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret)))
}

func clientWith(t *testing.T, token string) *client.Client {
	c := must(client.New(client.Config{URLs: []string{broker.URL()}, Token: token}))
	t.Cleanup(c.Close)
	return c
}

// work runs a worker until it is stopped or the test ends.
func work(t *testing.T, app *task.App) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := app.Run(ctx); err != nil {
			t.Error(err)
		}
	}()

	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return stop
}

// inBoth runs a test on the broker and in memory, which must agree. Jobs may run once it has called start.
func inBoth(t *testing.T, config task.Config, test func(t *testing.T, app *task.App, start func())) {
	config.Client = broker.Client()
	config.Logger = silent
	t.Run("on a broker", func(t *testing.T) {
		app := task.NewApp(uuid.NewString(), config)
		test(t, app, func() { work(t, app) })
	})
	t.Run("in memory", func(t *testing.T) {
		app := task.NewApp(uuid.NewString(), config)
		waggletest.NewTasks(t, app)
		test(t, app, func() {})
	})
}

type awaitable[R any] interface {
	Result(context.Context) (R, error)
}

func await[R any](t *testing.T, handle awaitable[R]) (R, error) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	return handle.Result(ctx)
}

func resultOf[R any](t *testing.T, handle awaitable[R]) R {
	t.Helper()
	result, err := await(t, handle)
	require.NoError(t, err)
	return result
}

func failureOf[R any](t *testing.T, handle awaitable[R]) (failure *task.JobFailedError) {
	t.Helper()
	_, err := await(t, handle)
	require.ErrorAs(t, err, &failure)
	return failure
}
