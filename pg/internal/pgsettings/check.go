package pgsettings

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Querier is a connection, a transaction or a pool.
type Querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}

// Problem is a harmful inherited setting that cannot be pinned. The zero value means that there is none.
type Problem struct {
	Reason, Remedy string
	// Fatal means that waggle must not start.
	Fatal bool
}

// Check examines the client and server encodings, which cannot be pinned.
//
// waggle sends UTF-8 whatever client_encoding says, and works if the server returns the same bytes. Other encodings reject some
// names. That is fatal only before installation, because existing data can be read only with the encoding that stored it.
func Check(ctx context.Context, q Querier) (Problem, error) {
	var client, server encoding
	var installed bool
	err := q.QueryRow(ctx, statements.Text("check")).Scan(&client.name, &client.singleByte, &server.name, &server.singleByte, &installed)
	switch {
	case err != nil:
		return Problem{}, fmt.Errorf("check inherited settings: %w", err)
	case preservesUTF8(client, server):
		return Problem{}, nil
	}
	problem := Problem{
		Reason: fmt.Sprintf("client_encoding %s with server encoding %s cannot store all Unicode text", client.name, server.name),
		Remedy: "use a database created with ENCODING 'UTF8'",
		Fatal:  !installed,
	}
	if server.acceptsUTF8() {
		problem.Remedy = "add client_encoding=" + server.name + " to the database URLs"
	}
	if installed {
		problem.Remedy = "drain the queues that use non-ASCII names, then " + problem.Remedy
	}
	return problem, nil
}

type encoding struct {
	name       string
	singleByte bool
}

// acceptsUTF8 reports whether all UTF-8 byte sequences are valid in e.
func (e encoding) acceptsUTF8() bool { return e.singleByte || e.name == "UTF8" }

// completeEncodings map every byte to a Unicode character and back.
var completeEncodings = []string{
	"LATIN1", "LATIN2", "LATIN4", "LATIN5", "LATIN6", "LATIN7", "LATIN8", "LATIN9", "LATIN10", "ISO_8859_5", "KOI8R", "KOI8U", "WIN866", "WIN1256",
}

func preservesUTF8(client, server encoding) bool {
	if client == server || client.name == "SQL_ASCII" || server.name == "SQL_ASCII" { // validated, but not converted
		return client.acceptsUTF8() && server.acceptsUTF8()
	}
	return server.name == "UTF8" && slices.Contains(completeEncodings, client.name)
}
