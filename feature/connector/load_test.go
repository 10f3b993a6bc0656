package connector

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

const faultyFile = `
outboxes: {a: {after: keep, databaseUrl: "hunter2", columnMapping: {colour: c}}}
sources: {b: {type: http, topics: [t], aggregateIdPath: "$[", storeHeaders: [Cookie], auth: {type: bearer, token: "${UNSET}"}}}
destinations: {c: {type: http, queue: q, baseUrl: "ftp://u:hunter2@h", timeoutMs: hunter2}}`

func noVariables(string) string { return "" }

func TestAllErrorsAreReportedWithoutSecrets(t *testing.T) {
	_, errs := parse([]byte(faultyFile), noVariables)
	err := errors.Join(errs...)
	for _, want := range []string{"a.after", "a.databaseUrl", "colour", "b.queue: is required", "b.topics: unknown", "b.aggregateIdPath", "Cookie", "UNSET", "c.baseUrl", "c.timeoutMs"} {
		require.ErrorContains(t, err, want)
	}
	require.NotContains(t, err.Error(), "hunter2")
}

func TestSecretsArriveUnchangedAndAreMasked(t *testing.T) {
	random, path := rand.New(rand.NewPCG(1, 2)), filepath.Join(t.TempDir(), "secret")
	for range 200 {
		secret := make([]byte, 12)
		for i := range secret {
			secret[i] = byte('!' + random.IntN(94))
		}
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "%s\r\n", secret), 0o600))
		for _, reference := range []string{"${S}", "file:" + path} {
			f, errs := parse(fmt.Appendf(nil, "sources: {s: {type: http, queue: q, auth: {type: bearer, token: %q}}}", reference), func(string) string { return string(secret) })
			require.Empty(t, errs)
			require.Equal(t, string(secret), string(f.Sources["s"].Auth.Token[0]))
			require.Equal(t, "bad ***", f.Mask(fmt.Errorf("bad %s", secret)))
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, seed := range []string{faultyFile, "", "sources: &a {s: *a}", "destinations: {d: {type: inbox, queue: q}, e: }"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if file, errs := parse(text, noVariables); len(errs) == 0 {
			for _, d := range file.Destinations {
				require.NotEmpty(t, d.Queue)
				require.Positive(t, d.Timeout())
			}
		}
	})
}

func TestSettingsThatCannotWorkAreRejected(t *testing.T) {
	for file, want := range map[string]string{
		`sources: {s: {type: http, queue: q, auth: {type: bearer, token:hunter2}}}`:                        "put a space",
		`sources: {s: {type: http, queue: q, auth: {type: bearer, token: a,hunter2}}}`:                     "quote values",
		`sources: {s: {type: http, queue: q, auth: {type: api-key, key: k, headerName: a b}}}`:             "headerName",
		`destinations: {d: {type: kafka, queue: q, topic: t, bootstrapServers: k, saslPassword: hunter2}}`: "securityProtocol",
		`outboxes: {a: {}, b: {table: public.outbox}}`:                                                     "same table as a",
		`outboxes: {a: {routes: [{topicPattern: t, queues: [""]}]}}`:                                       "must not be empty",
	} {
		_, errs := parse([]byte(file), noVariables)
		require.ErrorContains(t, errors.Join(errs...), want)
		require.NotContains(t, fmt.Sprint(errs), "hunter2")
	}
}

func TestAnUnknownDeliveryModeIsRejected(t *testing.T) {
	t.Parallel()
	_, errs := parse([]byte(`destinations: {d: {type: inbox, queue: q, delivery: keys}}`), noVariables)
	require.EqualError(t, errors.Join(errs...), "destinations.d.delivery: must be one of partition, key, message")
}

func TestADestinationsFilterIsChecked(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../docs/guides/filters.md")
	require.NoError(t, err)
	example := regexp.MustCompile("(?s)```yaml(.*?)```").FindSubmatch(text)[1]

	f, errs := parse(example, noVariables)
	require.Empty(t, errs)
	require.Equal(t, []string{"order.*"}, f.Destinations["review"].Topics)
	require.Equal(t, "new", f.Destinations["review"].StartFrom)

	const faulty = `destinations: {d: {type: inbox, queue: q, filter: "@.key = 1", startFrom: now}}`
	_, errs = parse([]byte(faulty), noVariables)
	require.ErrorContains(t, errors.Join(errs...), "destinations.d.filter: invalid filter at position 7")
	require.ErrorContains(t, errors.Join(errs...), "destinations.d.startFrom: must be one of all, new")
}
