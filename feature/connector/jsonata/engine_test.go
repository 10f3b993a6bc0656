package jsonata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

// generous limits hold also under the race detector.
var generous = connector.Limits{Time: time.Minute, Depth: 100, OutputBytes: 16 << 20}

func newEngine(t testing.TB) *Engine {
	engine := New()
	t.Cleanup(engine.Close)
	return engine
}

func compile(t testing.TB, engine *Engine, expression string, limits connector.Limits) connector.Program {
	t.Helper()
	program, err := engine.Compile(expression, limits)
	if err != nil {
		t.Fatalf("%s: %v", expression, err)
	}
	return program
}

func run(t testing.TB, program connector.Program, input string) (string, error) {
	output, err := program(t.Context(), []byte(input), []byte(`{"topic":"orders"}`))
	return string(output), err
}

func wantFailure(t *testing.T, expression string, err error, want string) {
	t.Helper()
	if err == nil || errors.Is(err, connector.ErrEngineUnavailable) || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want a failure with %q", expression, err, want)
	}
}

func TestResults(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	const order = `{"id":"é😀","items":[{"n":2,"price":1.5},{"n":1,"price":4}],"none":null}`
	const ids = `{"a":9007199254740993,"b":9007199254740992,"c":9007199254740993,"d":-1e400}`
	wide := "[" + strings.Repeat("1,", 300) + "1]"

	for _, c := range []struct{ expression, input, want string }{
		{`{"id": id, "total": $sum(items.(n * price)), "to": $topic}`, order, `{"id":"é😀","total":7,"to":"orders"}`},
		{`none`, order, `null`},
		{`missing ?? "default"`, order, `"default"`},
		{`${id: items[0].n}`, order, `{"é😀":2}`},
		{`$base64decode($base64encode(id)) & $base64encode("é")`, order, `"é😀w6k="`},
		{`$replace("a1b2", /(?<=a)\d/, "_")`, order, `"a_b2"`},
		{`$fromMillis($toMillis("2026-01-02T03:04:05"))`, order, `"2026-01-02T03:04:05.000Z"`},
		{`$eval("1 + $number('2')")`, order, `3`},
		{wide, order, wide}, // width is not depth

		{`$`, ids, ids},
		{`$`, `18446744073709551615`, `18446744073709551615`},
		{`$ ~> |$|{"e": a}, ["b", "c", "d"]|`, ids, `{"a":9007199254740993,"e":9007199254740993}`},
		{`[$string(a), "#" & b, $type(a)]`, ids, `["9007199254740993","#9007199254740992","number"]`},
		{`[a = b, a = c, a ? true : false]`, ids, `[false,true,true]`},
		{`$sift($, function($v) {$v})`, ids, ids},
		{`**.a`, ids, `9007199254740993`},
		{`a + 1`, `{"a":9007199254740990}`, `9007199254740991`},
	} {
		got, err := run(t, compile(t, engine, c.expression, generous), c.input)
		if err != nil || got != c.want {
			t.Errorf("%s: got %s, %v; want %s", c.expression, got, err, c.want)
		}
	}
}

func TestFailures(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	limits := generous
	limits.OutputBytes = 100

	for _, c := range []struct{ expression, input, want string }{
		{expression: `missing`, want: "undefined"},
		{expression: `{"f": $sum}`, want: "function"},
		{expression: `[1 / 0]`, want: "not finite"},
		{expression: `$error("no\u0000\n")`, want: "D3137: no  "},
		{expression: `$base64decode("/w==")`, want: "not UTF-8"},
		{expression: `$pad("", 99)`, want: "maxOutputBytes (100)"},
		{expression: `($f := function($n) {1 + $f($n)}; $f(1))`, want: "maxDepth (100)"},
		{expression: `id + 1`, want: "2^53"},
		{expression: `id > 1`, want: "2^53"},
		{expression: `$sum([id])`, want: "2^53"},
		{expression: `$number($string(id)) % 10`, want: "2^53"},
		{expression: `4503599627370497 * 3`, want: "2^53"},
		{expression: `"#" & 4503599627370497 * 3`, want: "2^53"},
		{`1`, strings.Repeat("[", 1001) + strings.Repeat("]", 1001), "nested"},
	} {
		_, err := run(t, compile(t, engine, c.expression, limits), cmp.Or(c.input, `{"id":9007199254740993}`))
		wantFailure(t, c.expression, err, c.want)
	}
}

// A new version of the library may write them in a way that the replacer does not know.
func TestTheLibraryHasNoPromisesLeft(t *testing.T) {
	t.Parallel()
	promises := regexp.MustCompile(`.{20}(\basync[ (]|\bawait\b|\bPromise\b|\.then\().{20}`)
	if left := promises.FindAllString(librarySource(), -1); left != nil {
		t.Errorf("found %q", left)
	}
}

func TestTheGreatestDepthIsReached(t *testing.T) {
	t.Parallel()
	limits := generous
	limits.Depth = 10_000
	const expression = `($f := function($n) {$n = 0 ? 0 : 1 + $f($n - 1)}; $f(3000))`

	if got, err := run(t, compile(t, newEngine(t), expression, limits), `{}`); got != "3000" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestCompileErrorsHavePositions(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)

	for expression, want := range map[string]string{
		"{\n  \"a\": b c\n}":    "line 2, column 10 of the expression: S0202",
		`id = 9007199254740993`: "column 21 of the expression: a number beyond 2^53",
		`$match(a, /a{2,1}/)`:   "",
	} {
		_, err := engine.Compile(expression, generous)
		wantFailure(t, expression, err, want)
	}
}

func TestRunawayExpressionsEnd(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	engine := newEngine(t)
	const double = `($f := function($s, $n) {$n = 0 ? $s : $f(%s, $n - 1)}; $f("x", 60))`
	brief := generous
	brief.Time = 20 * time.Millisecond

	for _, c := range []struct {
		expression string
		limits     connector.Limits
		want       string
	}{
		{`($f := function() {$f()}; $f())`, brief, "timeoutMs (20)"},
		{`$contains($pad("", 60, "a") & "!", /^(?=a)(a+)+\1$/)`, brief, "timeoutMs (20)"},
		{fmt.Sprintf(double, `{"a": $s, "b": $s}`), brief, "timeoutMs (20)"},
		{`($e := "$eval($e)"; $eval($e))`, brief, "the evaluation"},
		{`$count([1..10000000].([1..10000000]))`, brief, "the evaluation"},
		{fmt.Sprintf(double, `$s & $s`), generous, "128 MiB of memory"},
		{`$join([1..50].$pad("", 5000000))`, generous, "128 MiB of memory"},
	} {
		_, err := run(t, compile(t, engine, c.expression, c.limits), `{}`)
		wantFailure(t, c.expression, err, c.want)
		if len(engine.idle) > 0 {
			t.Errorf("%s: the worker is still running", c.expression)
		}
	}
}

func TestMessagesShareNoState(t *testing.T) {
	t.Parallel()
	const expression = `(
		$before := [$leak, {}.leak, $sum.leak, $lookup({}, "__proto__")];
		$leak := 1;
		$eval("$leak := 1");
		{"before": $before, "copy": $merge([$, {"__proto__": {"leak": 1}}]) ~> |__proto__|{"leak": 2}|}
	)`
	program := compile(t, newEngine(t), expression, generous)

	for range 2 {
		got, err := run(t, program, `{"__proto__":{"leak":0},"constructor":1}`)
		if want := `{"before":[],"copy":{"__proto__":{"leak":2},"constructor":1}}`; got != want {
			t.Fatalf("got %s, %v; want %s", got, err, want)
		}
	}
}

func TestConcurrentEvaluationsUseABoundedPool(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	program := compile(t, engine, `$ * 2`, generous)

	var running sync.WaitGroup
	for i := range 100 {
		running.Go(func() {
			if got, err := run(t, program, fmt.Sprint(i)); got != fmt.Sprint(2*i) {
				t.Errorf("%d: got %s, %v", i, got, err)
			}
		})
	}
	running.Wait()

	if int64(len(engine.idle)) > engine.workers {
		t.Errorf("%d workers, want at most %d", len(engine.idle), engine.workers)
	}
}

func TestAKilledWorkerIsReplaced(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	program := compile(t, engine, `$`, generous)

	engine.idle[0].kill()
	if got, err := run(t, program, `1`); got != `1` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestCancellingIsNotTheMessagesFault(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	program := compile(t, engine, `($f := function() {$f()}; $f())`, generous)
	worker := engine.idle[0]

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := program(ctx, []byte(`1`), []byte(`{}`)); !errors.Is(err, connector.ErrEngineUnavailable) {
		t.Errorf("got %v", err)
	}
	if len(engine.idle) == 0 && worker.command.ProcessState == nil {
		t.Error("the evaluation is still running")
	}
}

func TestWaitingDoesNotCount(t *testing.T) {
	t.Parallel()
	engine := newEngine(t)
	limits := generous
	limits.Time = time.Second
	program := compile(t, engine, `$count([1..1000].($ + 1))`, limits)
	worker := engine.idle[0].command.Process

	// The worker stands still for longer than its limit, in many pauses.
	done := make(chan struct{})
	var pausing sync.WaitGroup
	pausing.Go(func() {
		for range 12 {
			_ = worker.Signal(syscall.SIGSTOP) // fails if the worker has given up, which the result shows
			testkit.Pace(100 * time.Millisecond)
			_ = worker.Signal(syscall.SIGCONT)
			testkit.Pace(time.Millisecond)
		}
		close(done)
	})
	defer pausing.Wait()

	for {
		if got, err := run(t, program, `{}`); got != "1000" {
			t.Fatalf("got %s, %v", got, err)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}

func TestAJumpOfTheClockCountsLittle(t *testing.T) {
	t.Parallel()
	var w watchdog
	w.charge(time.Millisecond)
	w.charge(time.Hour)
	if want := time.Millisecond + maxCharge; w.spent != want {
		t.Errorf("got %v, want %v", w.spent, want)
	}
}

func TestParsingThePayloadDoesNotCount(t *testing.T) {
	t.Parallel()
	limits := generous
	limits.Time = 50 * time.Millisecond
	input := `{"id":7,"rest":[` + strings.Repeat(`{"name":"abcdefgh","n":12345},`, 60_000) + `1]}`

	if got, err := run(t, compile(t, newEngine(t), `id`, limits), input); got != "7" {
		t.Errorf("got %s, %v", got, err)
	}
}
