package web

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func coreShapes(t *testing.T) Shapes {
	t.Helper()
	document, err := os.ReadFile("../../openapi.json")
	require.NoError(t, err)
	shapes, err := ReadShapes(document)
	require.NoError(t, err)
	return shapes
}

// A known key with the hash of another would cost each request a second pass over its body.
func TestKnownKeysKeepHotRoutesOnTheirFastPath(t *testing.T) {
	t.Parallel()
	shapes := coreShapes(t)
	item := shapes[operation{"POST", pushPattern}].body.members["items"].element
	for _, names := range [][]string{
		slices.Concat(item.Names, item.Tolerated), item.members["wire"].Names,
		shapes[operation{"POST", ackPattern}].body.Names, shapes[operation{"POST", ackBatchPattern}].body.Names,
	} {
		var seen SeenKeys
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			require.False(t, seen.Repeats([]byte(name)), "change the hash for %s", name)
		}
	}
}

func TestKnownPopParametersAreCheckedWithoutAllocating(t *testing.T) {
	shape := coreShapes(t)[operation{"GET", "/api/v1/pop/queue/:queue"}]
	check := func() { _ = shape.ignoredParameter("consumerGroup=g&batch=100&wait=true&namespace=n") }
	require.Zero(t, testing.AllocsPerRun(10, check))
}
