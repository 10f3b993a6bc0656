package schema

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
)

// checkAPIKeys returns a *RefusedError if going down to target would drop API keys. While they exist, the gate keeps
// out the builds that cannot check them.
func checkAPIKeys(ctx context.Context, tx pgx.Tx, target int) error {
	if target >= migration.Teams {
		return nil
	}

	var exists bool
	if err := tx.QueryRow(ctx, sqlText("has_api_keys")).Scan(&exists); err != nil {
		return fmt.Errorf("find the table of API keys: %w", err)
	}
	if !exists {
		return nil
	}

	names, err := collect(ctx, tx, pgx.RowTo[string], sqlText("first_api_key"))
	if err != nil || len(names) == 0 {
		return err
	}
	const text = "the API key %q exists, and earlier releases cannot check API keys, so nothing was changed; " +
		"protect the brokers with --jwt-enabled, and then revoke each key that `waggle api-key list` shows"
	return &RefusedError{Text: fmt.Sprintf(text, names[0])}
}
