package task

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
	"unicode/utf8"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// maxIdentifierBytes is PostgreSQL's limit. It would cut a longer name without an error.
const maxIdentifierBytes = 63

// Config configures an app. Every field is optional.
type Config struct {
	// Client may be that of an embedded engine; see also App.SetClient. The default reads WAGGLE_URL, WAGGLE_TOKEN or
	// WAGGLE_TOKEN_FILE, and WAGGLE_TENANT at the app's first use.
	Client *client.Client
	// Concurrency is the number of handlers that Run may call at once. The default is 16. A handler that waits for a
	// job or flow does not count meanwhile.
	Concurrency int
	// Lease is how long the jobs of a crashed worker wait, in whole seconds. The default is 30 s.
	Lease time.Duration
	// StopTimeout is how long handlers may continue after Run's context ends. The default is 30 s.
	StopTimeout time.Duration
	// SendMiddleware wraps every send. The first is the outermost.
	SendMiddleware []SendMiddleware
	// HandlerMiddleware wraps every handler call. The first is the outermost.
	HandlerMiddleware []HandlerMiddleware
	// Outbox names the application's own table for outbox.ForTask, such as "public.outbox". It has the columns of
	// `waggle outbox ddl`, and the brokers' connectors file must list it. The default is the built-in outbox.
	Outbox string
	// Logger defaults to slog.Default().
	Logger *slog.Logger
}

// App is a set of tasks that share three queues. It is safe for concurrent use.
type App struct {
	name   string
	config Config
	// connection is nil until the app has a client.
	connection atomic.Pointer[connection]
	// inTest is set while package waggletest has replaced the connection.
	inTest atomic.Bool

	mu         sync.Mutex // guards what follows
	tasks      map[string]*definition
	limitNames limitNames
}

// NewApp returns an app without tasks. It does no I/O, so it can initialize a package variable. It panics unless the
// name has 1 to 120 bytes, without spaces or control characters, or if Config.Outbox is not a table's name.
func NewApp(name string, config Config) *App {
	if err := taskinfo.CheckName("the name", name); err != nil {
		panic(fmt.Errorf("create app %q: %w", name, err))
	}

	if config.Outbox != "" && !isTableName(config.Outbox) {
		panic(fmt.Errorf("create app %q: Config.Outbox must be TABLE or SCHEMA.TABLE, each with 1 to %d bytes, "+
			"without quotes or control characters", name, maxIdentifierBytes))
	}

	config.SendMiddleware = slices.Clone(config.SendMiddleware)
	config.HandlerMiddleware = slices.Clone(config.HandlerMiddleware)
	a := &App{name: name, config: config, tasks: map[string]*definition{}, limitNames: limitNames{}}
	a.SetClient(config.Client)
	return a
}

func isTableName(name string) bool {
	isBad := func(part string) bool {
		return part == "" || len(part) > maxIdentifierBytes || !utf8.ValidString(part) ||
			strings.Contains(part, `"`) || strings.ContainsFunc(part, unicode.IsControl)
	}
	parts := strings.Split(name, ".")
	return len(parts) <= 2 && !slices.ContainsFunc(parts, isBad)
}

// Client returns the client that the app uses now, for other requests such as those of the key-value store. In a test
// with waggletest.NewTasks it is the test's. The error is about the environment; see Config.Client.
func (a *App) Client() (*client.Client, error) {
	conn, err := a.connect()
	if err != nil {
		return nil, err
	}
	return conn.client, nil
}

// SetClient replaces Config.Client, for an app that is created before its client. Running workers and existing handles
// keep the previous one.
func (a *App) SetClient(c *client.Client) {
	if c == nil {
		a.connection.Store(nil)
		return
	}
	a.connection.Store(newConnection(c, a.name))
}

func (a *App) connect() (*connection, error) {
	for {
		if conn := a.connection.Load(); conn != nil {
			return conn, nil
		}

		c, err := clientFromEnvironment()
		if err != nil {
			return nil, err
		}
		a.connection.CompareAndSwap(nil, newConnection(c, a.name))
	}
}

func (a *App) logger() *slog.Logger {
	return cmp.Or(a.config.Logger, slog.Default()).With("app", a.name)
}

// add panics if the definition is invalid, or its name or that of a limit is taken.
func (a *App) add(d *definition) {
	if err := d.check(); err != nil {
		panic(fmt.Errorf("define task %q: %w", d.name, err))
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	if a.tasks[d.name] != nil {
		panic(fmt.Errorf("define task %q: app %q already has it; choose another name", d.name, a.name))
	}
	if err := a.limitNames.claimAll(d); err != nil {
		panic(fmt.Errorf("define task %q: %w", d.name, err))
	}
	a.tasks[d.name] = d
}
