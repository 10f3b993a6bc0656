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
// waggle sends UTF-8 whatever client_encoding says. Under another encoding, PostgreSQL rejects some names, or takes
// them for other characters and changes them when a dump is restored. That is fatal only before installation, because
// existing data can be read only with the encoding that stored it.
func Check(ctx context.Context, q Querier) (Problem, error) {
	var client, server encoding
	var installed bool
	err := q.QueryRow(ctx, statements.Text("check")).Scan(&client.name, &client.singleByte, &server.name, &server.singleByte, &installed)
	switch {
	case err != nil:
		return Problem{}, fmt.Errorf("check inherited settings: %w", err)
	case client.storesUTF8() && server.storesUTF8():
		return Problem{}, nil
	}

	effect := "cannot store all Unicode text"
	if preservesUTF8(client, server) {
		effect = "stores non-ASCII names as other characters, so a dump restored into a UTF8 database renames them"
	}
	return Problem{
		Reason: fmt.Sprintf("client_encoding %s with server encoding %s %s", client.name, server.name, effect),
		Remedy: remedy(client, server, installed),
		Fatal:  !installed,
	}, nil
}

func remedy(client, server encoding, installed bool) string {
	const create = "CREATE DATABASE name ENCODING 'UTF8' LOCALE 'C' TEMPLATE template0"

	switch {
	case installed:
		// In the brokers' client encoding, the dump has the UTF-8 bytes that they sent. Only its label is wrong.
		return fmt.Sprintf("wait until waggle.outbox and the spools are empty, stop all brokers, "+
			"create a new database (%s), and copy the schema "+
			"with `pg_dump --schema=waggle --encoding=%s \"$OLD_URL\" | "+
			"sed '1,/^SET client_encoding/s/^SET client_encoding.*/SET client_encoding = UTF8;/' | "+
			"psql -1 -f - -v ON_ERROR_STOP=1 \"$NEW_URL\"`; then use it with client_encoding=UTF8", create, client.name)
	case server.storesUTF8():
		return "add client_encoding=UTF8 to the database URLs"
	}
	return "use a UTF8 database: " + create
}

type encoding struct {
	name       string
	singleByte bool
}

// storesUTF8 reports whether e takes UTF-8 for what it is. SQL_ASCII never converts text.
func (e encoding) storesUTF8() bool { return e.name == "UTF8" || e.name == "SQL_ASCII" }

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
