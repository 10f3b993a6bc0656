package contract

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

// Clients retry a request that is unavailable, so a write whose outcome is unknown must not get that mark.
func TestOnlyAWriteThatWasNotSentIsUnavailable(t *testing.T) {
	require.NoError(t, MarkUnreachable(nil))
	require.True(t, IsUnavailable(MarkUnreachable(pg.ErrHistoryChanged)))
	require.False(t, IsUnavailable(MarkUnreachable(errors.Join(pg.ErrHistoryChanged, pg.ErrUnknownOutcome))))
}

func TestAFailedReadIsUnavailableUnlessItWasRefused(t *testing.T) {
	require.True(t, IsUnavailable(ReadFailure(io.ErrUnexpectedEOF)))
	for _, refusal := range []error{ErrGone, ErrClosed, ErrLimit, context.Canceled, &DeliveryMismatchError{}} {
		require.Equal(t, refusal, ReadFailure(refusal))
	}
}
