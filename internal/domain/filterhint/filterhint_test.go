package filterhint_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/filterhint"
)

func TestAWatchSignalsOnlyChanges(t *testing.T) {
	t.Parallel()
	watch := filterhint.NewWatch()
	ctx := watch.Attach(t.Context())

	filterhint.Report(ctx, "")
	filterhint.Report(t.Context(), "the version of another pop")
	require.Empty(t, watch.Changed())

	filterhint.Report(ctx, "1")
	filterhint.Report(ctx, "2")
	require.True(t, watch.IsFiltered())
	require.Len(t, watch.Changed(), 1)
	<-watch.Changed()

	filterhint.Report(ctx, "2")
	require.Empty(t, watch.Changed())

	filterhint.Report(ctx, "")
	require.False(t, watch.IsFiltered())
	require.Len(t, watch.Changed(), 1)
}
