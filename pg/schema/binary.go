package schema

import (
	"context"
	"fmt"
	"strings"

	"waggle/internal/storage/migration"

	"github.com/jackc/pgx/v5"
)

const (
	// maxBinaryHolders bounds the list in a refusal.
	maxBinaryHolders = 10
)

// checkBinary returns a *RefusedError if a downgrade would admit builds that cannot read the stored binary payloads.
func checkBinary(ctx context.Context, q rowsQuerier, current, target int) error {
	if current < migration.OpenMessages || target >= migration.OpenMessages {
		return nil
	}

	holders, err := collect(ctx, q, pgx.RowTo[string], sqlText("binary_holders"), maxBinaryHolders)
	if err != nil {
		return fmt.Errorf("find binary payloads: %w", err)
	}
	if len(holders) == 0 {
		return nil
	}

	const text = "earlier releases cannot read binary payloads, so nothing was changed; "
	return &RefusedError{Text: text + strings.Join(holders, "; ")}
}
