package sqs

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
)

// An original that was seen in a failed attempt may not have reached the synchronous standbys.
func TestOnlyACleanRollbackConfirmsAnOriginal(t *testing.T) {
	digest := uuid.New()
	for ending, confirms := range map[error]bool{contract.ErrRetry: true, context.DeadlineExceeded: false} {
		s := &uniqueSend{originals: map[uuid.UUID]uuid.UUID{}, found: map[uuid.UUID]uuid.UUID{digest: uuid.New()}}
		s.attemptEnded(ending)
		s.attemptEnded(contract.ErrRetry)

		_, known := s.originals[digest]
		require.Equal(t, confirms, known, ending)
	}
}
