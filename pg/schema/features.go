package schema

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/compat"
)

// namedUses is how many uses of one feature a refusal names.
const namedUses = 5

// raiseException is the SQLSTATE with which a down migration refuses to run.
const raiseException = "P0001"

// checkFeatures refuses a downgrade that would admit builds which get a feature wrong that is in use. The error is a
// *RefusedError that names all such features.
func checkFeatures(ctx context.Context, q rowsQuerier, current, target int) error {
	findings, err := compat.FindObstacles(ctx, q, current, target)
	if err != nil || len(findings) == 0 {
		return err
	}

	var text strings.Builder
	for _, finding := range findings {
		const format = "nothing was changed, because this is in use: %s (%s). An older broker would %s. %s\n"
		fmt.Fprintf(&text, format, finding.Title, nameUses(finding.Uses, finding.More), finding.Older, finding.Stop)
	}
	text.WriteString("`waggle migrate plan`, with the older release in --to, prints the commands that resolve this")
	return &RefusedError{Text: text.String()}
}

// nameUses lists the first uses, and counts the others together with those that are unlisted already.
func nameUses(uses []compat.Use, unlisted int) string {
	var names []string
	for _, use := range uses[:min(len(uses), namedUses)] {
		names = append(names, use.String())
	}
	if more := unlisted + len(uses) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

// explainLateRefusal describes a down migration that refused to run after the migration history was shortened. A broker
// can begin to use a feature after checkFeatures, until its next heartbeat. Other errors are returned unchanged.
func explainLateRefusal(err error) error {
	failure, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || failure.Code != raiseException {
		return err
	}

	const format = "the downgrade stopped midway, so run `waggle migrate up` first: %s"
	return &RefusedError{Text: fmt.Sprintf(format, failure.Message)}
}
