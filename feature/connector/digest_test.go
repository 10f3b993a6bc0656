package connector

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestADigestChangesOnlyWithItsConnector(t *testing.T) {
	digest := func(text, queue string) Digest {
		file, errs := parse([]byte(text), func(string) string { return queue })
		require.Empty(t, errs)
		require.Contains(t, file.Digests, "sources.a")
		return file.Digests["sources.a"]
	}

	original := digest(`sources: {a: {type: http, queue: q, storeHeaders: [x, y]}}`, "")
	const reordered = `sources: {a.b: {type: http, queue: r}, a: {storeHeaders: [x, y], queue: "${Q}", type: http}}`
	require.Equal(t, original, digest(reordered, "q"))
	require.NotEqual(t, original, digest(reordered, "other"))
	require.NotEqual(t, original, digest(`sources: {a: {type: http, queue: q, storeHeaders: [y, x]}}`, ""))
}

func TestARateMayBeAFraction(t *testing.T) {
	const prefix = `destinations: {d: {type: http, queue: q, baseUrl: "http://localhost", ratePerSecond: `
	for text, want := range map[string]float64{"0.5": 0.5, "20": 20, "0": 0, "-1": 0, "NaN": 0, "1e7": 0, "fast": 0} {
		file, errs := parse([]byte(prefix+text+"}}"), nil)
		require.Equal(t, want, file.Destinations["d"].RatePerSecond, text)
		require.Equal(t, want == 0, len(errs) == 1, text)
	}
}
