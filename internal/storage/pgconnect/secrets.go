package pgconnect

import (
	"errors"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/lib/secreturl"
)

// errMisplacedVariable is for values that come from outside the connection string.
var errMisplacedVariable = errors.New("PGHOST, PGUSER, PGDATABASE or the service file holds a part of a URL; " +
	"pass the URL as the connection string")

// parseQuietly is pgxpool.ParseConfig with errors that hold no part of a password.
func parseQuietly(url string) (*pgxpool.Config, error) {
	mask, err := secreturl.CheckPostgres(url)
	if err != nil {
		return nil, err
	}

	pool, err := pgxpool.ParseConfig(url)
	if invalid, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		invalid.ConnString = "the url" // pgx cannot always find the password in a malformed string
	}
	switch {
	case err == nil:
	case strings.Contains(err.Error(), "failed to parse as URL"): // these quote the text
		return nil, secreturl.ErrMalformed
	case strings.Contains(err.Error(), "failed to parse as keyword/value"):
		return nil, secreturl.ErrMalformedKeywords
	default:
		return nil, mask.Error(err)
	}

	config := pool.ConnConfig
	for key, value := range map[string]string{"host": config.Host, "user": config.User, "dbname": config.Database} {
		if secreturl.IsMisplaced(key, value) {
			return nil, errMisplacedVariable
		}
	}
	return pool, nil
}

// maskConnectError masks a failure to connect if the connection string is ambiguous. It reads that string only then.
func maskConnectError(err error, url func() string) error {
	if _, failed := errors.AsType[*pgconn.ConnectError](err); !failed {
		return err
	}

	mask, _ := secreturl.CheckPostgres(url()) // a mistyped one is never dialled
	if mask.IsZero() {
		return err
	}

	masked := mask.Error(err)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok {
		refused.Message = mask.Explain(refused.Message) // callers print it alone
	}
	return masked
}
