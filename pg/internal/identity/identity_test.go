package identity_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg/internal/identity"
)

func TestAMismatchIsFinalAndReportedOnce(t *testing.T) {
	t.Parallel()
	own, other := uuid.New(), uuid.New()
	var reported []error
	guard := identity.NewGuard(own, func(err error) { reported = append(reported, err) })
	require.NoError(t, guard.Compare(own))

	for _, found := range []uuid.UUID{other, own, uuid.Nil} {
		require.ErrorIs(t, guard.Compare(found), identity.ErrOtherCluster)
	}
	require.Equal(t, []error{guard.Err()}, reported)
	require.ErrorContains(t, guard.Err(), other.String())
}
