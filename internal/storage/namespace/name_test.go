package namespace_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/namespace"
)

func parse(t testing.TB, text string) namespace.Name {
	t.Helper()
	name, err := namespace.Parse(text)
	require.NoError(t, err)
	return name
}

func TestParse(t *testing.T) {
	for _, good := range []string{"a", "orders", "waggle_2", "waggle", strings.Repeat("x", namespace.MaxLength)} {
		assert.Equal(t, good, parse(t, good).String())
	}

	for cause, names := range map[string][]string{
		"lowercase": {
			"Orders", "1a", "_a", "a-b", "a.b", "a b", "a\n", "a\x00", "é", `a"`, "a';--", "a$", " ",
			strings.Repeat("x", namespace.MaxLength+1),
		},
		"reserved": {"pg_catalog", "pg_x", "information_schema"},
		"shared":   {"public"},
		"scratch":  {"waggle_bench"},
		"keyword":  {"user", "order", "json"},
	} {
		for _, bad := range names {
			_, err := namespace.Parse(bad)
			assert.ErrorContains(t, err, cause, "%q", bad)
		}
	}
}

// Brokers of 0.3.0 use these values on the same database.
func TestDefaultSchemaKeepsItsReleasedNames(t *testing.T) {
	name := parse(t, "waggle")
	assert.Equal(t, namespace.Name{}, name)
	assert.EqualValues(t, 731833000, name.LockKey(""))
	assert.EqualValues(t, 1366837296, name.LockKey("indexes"))
	assert.Equal(t, "waggle_outbox", name.OutboxChannel())
	assert.Equal(t, "waggle b1", name.Application("waggle b1"))
	assert.Equal(t, "postgres://host/db", name.InURL("postgres://host/db"))
}

func TestOtherSchemaSharesNoName(t *testing.T) {
	name := parse(t, "orders")
	keys := map[int32]bool{}
	for _, each := range []namespace.Name{{}, name, parse(t, "billing")} {
		keys[each.LockKey("")], keys[each.LockKey("indexes")] = true, true
	}

	assert.Len(t, keys, 6)
	assert.Equal(t, "orders_outbox", name.OutboxChannel())
	assert.Equal(t, "waggle/orders b1", name.Application("waggle b1"))
}

func TestSQL(t *testing.T) {
	name := parse(t, "orders")
	for text, want := range map[string]string{
		"from waggle.queue q,waggle.cursor":       "from orders.queue q,orders.cursor",
		"'waggle.segment'::regclass":              "'orders.segment'::regclass",
		"to_regclass('waggle.' || name)":          "to_regclass('orders.' || name)",
		`drop index waggle."x"`:                   `drop index orders."x"`,
		"nspname = 'waggle'":                      "nspname = 'orders'",
		"CREATE SCHEMA IF NOT EXISTS waggle":      "CREATE SCHEMA IF NOT EXISTS orders",
		"'usage on schema waggle'":                "'usage on schema orders'",
		"pg_dump --schema=waggle":                 "pg_dump --schema=orders",
		"left('waggle ' || b.name, 63)":           "left('waggle/orders ' || b.name, 63)",
		"nullif('/' || 'waggle', '/waggle')":      "nullif('/' || 'orders', '/waggle')",
		"current_setting('waggle.locked')":        "",
		"set_config('waggle.locked', '', true)":   "",
		"schema waggle_bench; waggle_bench.probe": "",
		"my_waggle.queue, app.waggle.id":          "",
		"raise 'waggle needs UTF8'":               "",
		"run `waggle migrate up` on waggle. Then": "",
	} {
		if want == "" {
			want = text
		}
		assert.Equal(t, want, name.SQL(text))
		assert.Equal(t, text, namespace.Name{}.SQL(text))
	}
}

func TestCommands(t *testing.T) {
	name := parse(t, "orders")
	cause := errors.New("run `waggle migrate up`, `migrate finalize` or `waggle doctor`; see `waggle why`")
	explained := name.Explain(name.Explain(cause))

	require.ErrorIs(t, explained, cause)
	assert.EqualError(t, explained, "run `waggle migrate up --schema orders`, `migrate finalize --schema orders` or "+
		"`waggle doctor --schema orders`; see `waggle why`")
	assert.NoError(t, name.Explain(nil))
}

// checkRewriting holds for any text. A batch can pass the rewriting twice.
func checkRewriting(t *testing.T, text string) {
	name := parse(t, "waggle_q")
	once := name.SQL(text)
	require.Equal(t, once, name.SQL(once))

	undo := strings.NewReplacer("waggle/waggle_q", "waggle", "waggle_q", "waggle")
	if !strings.Contains(text, "_q") {
		require.Equal(t, text, undo.Replace(once), "only the name changes")
	}
}

func TestRewritingChangesOnlyTheNameAndOnlyOnce(t *testing.T) {
	pieces := []string{"waggle", "waggle", ".", "'", " ", "schema ", "x", "_", "set_config('", "\n", `"`, "é"}
	random := rand.New(rand.NewPCG(34, 5))
	for range 5000 {
		var text strings.Builder
		for range random.IntN(10) {
			text.WriteString(pieces[random.IntN(len(pieces))])
		}
		checkRewriting(t, text.String())
	}
}

func FuzzRewriting(f *testing.F) {
	f.Add("select 'waggle ', 'waggle' from waggle.queue")
	f.Fuzz(checkRewriting)
}
