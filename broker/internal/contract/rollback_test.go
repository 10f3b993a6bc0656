package contract

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/fault"
)

func TestARollbackKeepsItsCause(t *testing.T) {
	t.Parallel()
	cause := fault.Cause{Reason: fault.OutcomeUnknown}
	require.Equal(t, cause, CauseOf(fmt.Errorf("replay: %w", &Rollback{Reason: ReasonDatabase, Cause: cause})))
	require.Equal(t, fault.Cause{Reason: fault.Internal}, CauseOf(&Rollback{Reason: ReasonDuplicate}))
}
