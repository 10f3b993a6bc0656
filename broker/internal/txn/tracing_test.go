package txn

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUntracedBundleAllocatesNothingForSpans(t *testing.T) {
	u := &bundle{}
	require.Zero(t, testing.AllocsPerRun(1000, func() { endSpan(nil, u.startSpan(t.Context(), nil), nil) }))
}
