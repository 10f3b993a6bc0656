package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/fault"
	"waggle/pg"
	"waggle/pg/schema"
)

func TestCauseOf(t *testing.T) {
	t.Parallel()
	sqlstate := func(code string) error { return &pgconn.PgError{Code: code, Message: "secret"} }
	for reason, errs := range map[string][]error{
		fault.DatabaseUnreachable:     {sqlstate("57P01"), sqlstate("08006"), io.ErrUnexpectedEOF, Unavailable(errors.New("secret"))},
		fault.DatabaseReadOnly:        {Unavailable(sqlstate("25006")), schema.ErrStandby, pgconn.ErrReadOnlyConnection},
		fault.DatabaseConnectionLimit: {sqlstate("53300"), &pgconn.PgError{Code: "08P01", Message: "no more connections allowed (max_client_conn)"}},
		fault.DatabaseAuthentication:  {sqlstate("28P01"), &pgconn.PgError{Code: "08P01", Message: "SASL authentication failed"}},
		fault.DatabaseDiskFull:        {sqlstate("53100")},
		fault.DatabaseTimeout:         {sqlstate("57014"), context.DeadlineExceeded, Unavailable(errLate)},
		fault.DatabaseError:           {sqlstate("XX001"), sqlstate("")},
		fault.Contention:              {sqlstate("40P01"), sqlstate("55P03"), errRegistering},
		fault.Overloaded:              {sqlstate("53200"), errOverloaded},
		fault.BrokerOutdated:          {Unavailable(pg.ErrFloor)},
		fault.TenantLimit:             {ErrLimit, errPushLimit},
		fault.Encryption:              {&SealedError{}, errPushNoKey},
		fault.Draining:                {errClosed},
		fault.Internal:                {errors.New("secret")},
		fault.OutcomeUnknown: {
			errAnswerLost, errors.Join(sqlstate("57P01"), pg.ErrUnknownOutcome), &pgconn.PgError{Code: "53100", SeverityUnlocalized: "PANIC"},
		},
	} {
		for _, err := range errs {
			results := make([]PushResult, 2)
			failGroups(groupItems([]PushItem{item("q", "p", 1), item("q", "p", 1)}, results, ""), fmt.Errorf("flush: %w", err))
			for _, r := range results {
				require.Equal(t, reason, r.Cause.Reason, err)
				require.Equal(t, reason == fault.OutcomeUnknown, r.OutcomeUnknown(), err)
				require.Equal(t, reason != fault.OutcomeUnknown, r.NotStored(), err)
				require.NotContains(t, r.Cause.Error(), "secret")
			}
		}
	}
}
