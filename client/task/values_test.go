package task_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/waggletest"
	"waggle/internal/testkit"
)

// box puts a value into a field, as arguments must be an object.
type box[T any] struct {
	Value T `json:"value"`
}

func echo[T any](_ context.Context, args T) (T, error) { return args, nil }

func memoryApp(t *testing.T) (*task.App, *testkit.Log) {
	log := testkit.NewLog()
	app := task.NewApp("shop", task.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	waggletest.NewTasks(t, app)
	return app, log
}

// sendJSON gives a payload to a task of a new app, as another program would.
func sendJSON[A any](t *testing.T, payloads ...string) (results []A, log string, err error) {
	logged := testkit.NewLog()
	app := task.NewApp("shop", task.Config{Logger: slog.New(slog.NewTextHandler(logged, nil))})
	sender := newApp("shop", nil)
	waggletest.NewTasks(t, app, sender)
	task.Define(app, "a", echo[A])
	remote := task.Remote[json.RawMessage, A](sender, "a")

	for _, payload := range payloads {
		result, err := await(t, must(remote.Submit(t.Context(), json.RawMessage(payload))))
		if err != nil {
			return nil, logged.String(), err
		}
		results = append(results, result)
	}
	return results, logged.String(), nil
}

// quoting puts its content into its errors.
type quoting string

func (q quoting) MarshalText() ([]byte, error) { return nil, fmt.Errorf("cannot write %s", string(q)) }

func (*quoting) UnmarshalText(text []byte) error { return fmt.Errorf("cannot read %s", text) }

type card struct {
	Limits []int `json:"limits"`
}

type wallet struct {
	card
	DryRun bool            `json:"dryRun"`
	Cards  map[string]card `json:"cards"`
	ByID   map[int]int     `json:"byId"`
	At     time.Time       `json:"at"`
	Host   netip.Addr      `json:"host"`
	Extra  any             `json:"extra"`
}

func TestErrorsQuoteNeitherValuesNorMapKeys(t *testing.T) {
	t.Parallel()
	for payload, field := range map[string]string{
		`{"cards":{"secret":{"limits":[1,"secret"]}}}`: `"cards/*/limits/1" is not a valid int`,
		`{"byId":{"secret":1}}`:                        `"byId/*"`,
		`{"LIMITS":"secret"}`:                          `"limits"`,
		`{"at":"secret"}`:                              `"at"`,
		`{"host":"secret"}`:                            `"host"`,
		`{"extra":{"secret":1e999}}`:                   `"extra"`,
	} {
		_, log, err := sendJSON[wallet](t, payload)
		require.ErrorContains(t, err, field)
		require.NotContains(t, err.Error()+log, "secret")
	}

	app, log := memoryApp(t)
	unwritable := map[string]quoting{"secret": "secret"}
	_, submitErr := task.Define(app, "args", echo[map[string]quoting]).Submit(t.Context(), unwritable)
	returning := task.Define(app, "result", func(context.Context, task.None) (any, error) { return unwritable, nil })
	_, resultErr := await(t, must(returning.Submit(t.Context(), task.None{})))
	reporting := task.Define(app, "progress", func(ctx context.Context, _ task.None) (any, error) {
		return nil, task.Current(ctx).Progress(unwritable)
	}, task.Retries(0))
	_, progressErr := await(t, must(reporting.Submit(t.Context(), task.None{})))

	texts := task.Define(app, "texts", echo[map[string]string]).Job(map[string]string{"secret": "secret"})
	reading := task.Define(app, "outcomes", func(ctx context.Context, _ task.None) (any, error) {
		return task.Previous[map[string]quoting](ctx)
	})
	_, outcomeErr := await(t, must(task.Then(task.NewFlow(app, texts), reading.Job(task.None{})).Submit(t.Context())))

	for _, err := range []error{submitErr, resultErr, progressErr, outcomeErr} {
		require.ErrorContains(t, err, "task_test.quoting")
		require.NotContains(t, err.Error()+log.String(), "secret")
	}
}

func TestAWorkerWarnsOnceOfEachArgumentThatItDrops(t *testing.T) {
	t.Parallel()
	_, log, err := sendJSON[wallet](t, `{"DRYRUN":true,"limits":[1],"cards":{"a":{}},"extra":{"b":1}}`)
	require.NoError(t, err)
	require.Empty(t, log)

	const queued = `{"dry_run":true,"cards":{"secret%d":{"limits":[1],"is_test":true,"secret@example.com":1}}}`
	results, log, err := sendJSON[wallet](t, fmt.Sprintf(queued, 1), fmt.Sprintf(queued, 2))
	require.NoError(t, err)
	require.Equal(t, []int{1}, results[0].Cards["secret1"].Limits)
	require.NotContains(t, log, "secret")
	for _, field := range []string{"dry_run", "cards/*/is_test", "cards/*/*"} {
		require.Equal(t, 1, strings.Count(log, "task=a field="+field+"\n"), log)
	}

	var many []string
	for i := range 150 {
		many = append(many, fmt.Sprintf(`{"field%d":1}`, i))
	}
	_, log, err = sendJSON[task.None](t, many...)
	require.NoError(t, err)
	require.Equal(t, 100, strings.Count(log, "does not know"))
}

type maskedString string

func (maskedString) MarshalJSON() ([]byte, error) { return []byte(`"***"`), nil }

type maskedStruct struct{ text string }

func (maskedStruct) MarshalText() ([]byte, error) { return []byte("<hidden>"), nil }

func (m *maskedStruct) UnmarshalText(text []byte) error {
	m.text = string(text)
	return nil
}

// aliased writes its field under a name that it does not read.
type aliased struct{ Count int }

func (a aliased) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"n":%d}`, a.Count), nil }

// day and country change a value on purpose.
type (
	day     struct{ time.Time }
	country string
)

func (d day) MarshalJSON() ([]byte, error) { return json.Marshal(d.Truncate(24 * time.Hour)) }

func (c country) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(c))), nil }

// left and right compete for a name in both, so that neither field is encoded.
type (
	left  struct{ ID int }
	right struct{ ID int }
	both  struct {
		left
		right
	}
)

// requireRefused checks the value as an argument, also in a flow.
func requireRefused[T any](t *testing.T, value T, problem string) {
	t.Helper()
	app, _ := memoryApp(t)
	echoing := task.Define(app, "echo", echo[box[T]])
	_, err := echoing.Submit(t.Context(), box[T]{value})
	require.ErrorIs(t, err, client.ErrInvalid)
	require.ErrorContains(t, err, problem)
	require.NotContains(t, err.Error(), "secret")
	_, err = task.NewFlow(app, echoing.Job(box[T]{value})).Submit(t.Context())
	require.ErrorContains(t, err, problem)
}

func requireDeadLettered[T any](t *testing.T, result T, problem string) {
	t.Helper()
	app, _ := memoryApp(t)
	returning := task.Define(app, "return", func(context.Context, task.None) (T, error) { return result, nil })

	cause := failureOf(t, must(returning.Submit(t.Context(), task.None{}))).Cause
	require.Contains(t, cause, problem)
	require.NotContains(t, cause, "secret")
}

// requireStored returns the result from two jobs, and expects one warning.
func requireStored[T any](t *testing.T, result T, stored, warning string) {
	t.Helper()
	log := testkit.NewLog()
	app := task.NewApp("shop", task.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	reader := newApp("shop", nil)
	waggletest.NewTasks(t, app, reader)
	task.Define(app, "return", func(context.Context, task.None) (T, error) { return result, nil })
	remote := task.Remote[task.None, json.RawMessage](reader, "return")

	for range 2 {
		require.JSONEq(t, stored, string(resultOf(t, must(remote.Submit(t.Context(), task.None{})))))
	}
	require.Equal(t, 1, strings.Count(log.String(), warning), log.String())
	require.NotContains(t, log.String(), "secret")
}

func TestAResultThatLosesContentIsStoredWithAWarning(t *testing.T) {
	t.Parallel()
	const repaired = "in place of invalid UTF-8"

	requireStored(t, "secreté"[:7], `"secret\ufffd"`, repaired)
	requireStored(t, map[string]any{"secret\xff": "\xff"}, `{"secret\ufffd":"\ufffd"}`, repaired)
	requireStored(t, box[error]{errors.New("secret")}, `{"value":{}}`, "field=value\n")
	requireStored(t, map[string]any{"secret": errors.New("secret")}, `{"secret":{}}`, "field=*\n")
	requireStored(t, box[struct{ cents int }]{struct{ cents int }{5}}, `{"value":{}}`, "field=value\n")
	requireStored(t, aliased{Count: 1}, `{"n":1}`, "field=Count\n")
	requireStored(t, both{left: left{ID: 1}}, `{}`, "field=ID\n")
}

func TestAResultThatIsMaskedOrHasNoEncodingIsDeadLettered(t *testing.T) {
	t.Parallel()
	const changed = "would arrive with another value"
	type login struct {
		Output string
		Token  maskedString
	}

	requireDeadLettered(t, map[string]maskedString{"secret": "secret"}, changed)
	requireDeadLettered(t, []*maskedStruct{{"secret"}}, changed)
	requireDeadLettered(t, login{Output: "\xff", Token: "secret"}, changed)
	requireDeadLettered(t, []any{"\xff", math.NaN()}, "NaN")
}

func arrivalOf[T any](t *testing.T, value T) T {
	t.Helper()
	app, _ := memoryApp(t)
	handle, err := task.Define(app, "echo", echo[box[T]]).Submit(t.Context(), box[T]{value})
	require.NoError(t, err)
	return resultOf(t, handle).Value
}

func TestValuesThatWouldChangeAreRefused(t *testing.T) {
	t.Parallel()
	const changed, empty = "would arrive with another value", "has no exported field"

	requireRefused(t, "secret\xff", "not valid UTF-8")
	requireRefused(t, map[string]int{"secret\xff": 1}, "not valid UTF-8")
	requireRefused(t, math.NaN(), "NaN")
	requireRefused(t, map[string]maskedString{"secret": "secret"}, changed)
	requireRefused(t, []*maskedStruct{{"secret"}}, changed)
	requireRefused(t, aliased{Count: 1}, changed)
	requireRefused(t, both{left: left{ID: 1}}, changed)
	requireRefused(t, struct{ cents int }{5}, empty)
	requireRefused(t, map[string]any{"secret": errors.New("secret")}, empty)

	// Another language may read what Go cannot.
	app, _ := memoryApp(t)
	stringer := box[fmt.Stringer]{time.Second}
	_, err := task.Define(app, "local", echo[box[fmt.Stringer]]).Submit(t.Context(), stringer)
	require.ErrorContains(t, err, `a worker could not decode them: field "value"`)
	must(task.Remote[box[fmt.Stringer], int](app, "remote").Submit(t.Context(), stringer))
	must(task.Remote[aliased, int](app, "aliased").Submit(t.Context(), aliased{Count: 1}))

	returning := task.Define(app, "return", func(context.Context, task.None) (fmt.Stringer, error) {
		return time.Second, nil
	})
	status := must(must(returning.Submit(t.Context(), task.None{})).Wait(t.Context()))
	require.Equal(t, client.JobCompleted, status.State)
}

func TestIntegersInInterfacesAreNotRounded(t *testing.T) {
	t.Parallel()
	huge, _ := new(big.Int).SetString("123456789012345678901234567891", 10)
	values := []any{
		int64(1<<53 + 1), int64(-1234567890123456800), uint64(math.MaxUint64), huge,
		1.0, 1e18, 1.2345678901234567e20, 1e300,
		map[string]any{"id": int64(math.MaxInt64)},
	}
	require.Equal(t, values, arrivalOf(t, values))
}

func TestWhatEncodingJSONIsKnownForIsAccepted(t *testing.T) {
	t.Parallel()
	type base struct{ ID int }
	type record struct {
		*base
		ID      int
		Cache   int `json:"-"`
		At      *time.Time
		Day     day
		Country country
		Amount  *big.Int
		Key     uuid.UUID
		Raw     json.RawMessage
		Number  json.Number
		ByTime  map[time.Time][]byte
		Extra   map[string]any
		logger  *slog.Logger
	}
	now := time.Now()
	sent := record{
		base: &base{ID: 1}, ID: 2, Cache: 3, At: &now, Day: day{now}, Country: "de", Amount: big.NewInt(4),
		Key: uuid.New(), Raw: json.RawMessage(`{ "a": 1 }`), Number: "5", ByTime: map[time.Time][]byte{now: {0xff}},
		Extra: map[string]any{"n": 6, "at": now, "card": card{}, "none": nil}, logger: silent,
	}

	arrived := arrivalOf(t, sent)
	require.Equal(t, 2, arrived.ID)
	require.True(t, arrived.At.Equal(now))
	require.InDelta(t, 6, arrived.Extra["n"], 0)
}

func TestAnUnexportedFieldThatIsSetGetsAWarning(t *testing.T) {
	t.Parallel()
	type order struct {
		ID     int
		dryRun bool
	}
	app, log := memoryApp(t)
	ordering := task.Define(app, "order", echo[order])

	must(ordering.Submit(t.Context(), order{ID: 1}))
	require.Empty(t, log.String())
	must(ordering.Submit(t.Context(), order{ID: 1, dryRun: true}))
	require.Contains(t, log.String(), "field=dryRun")
}

// member leaves out the fields that would make a cycle.
type member struct {
	Partner *member
	Extra   any
	Name    string
}

func (m member) MarshalJSON() ([]byte, error) { return json.Marshal(map[string]string{"Name": m.Name}) }

func TestAFieldThatAMarshalMethodOmitsGetsAWarning(t *testing.T) {
	t.Parallel()
	app, log := memoryApp(t)
	sent := &member{Name: "a"}
	sent.Partner, sent.Extra = sent, sent

	arrived := resultOf(t, must(task.Define(app, "a", echo[*member]).Submit(t.Context(), sent)))
	require.Equal(t, &member{Name: "a"}, arrived)
	require.Contains(t, log.String(), "field=Partner")
}
