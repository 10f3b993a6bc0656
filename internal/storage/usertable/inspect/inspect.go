// Package inspect finds the settings that let an outbox or inbox table lose its order, or look empty while rows wait.
// Most of them cause no error in any statement. The package links no database driver.
package inspect

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"strings"

	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/usertable"
)

//go:embed store/*.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Query runs a statement that returns one text value.
type Query func(ctx context.Context, statement string, args ...any) (string, error)

// Problem is a harmful setting. Its text names the cause and the remedy.
type Problem struct {
	Text string
	// HidesAllRows is set if row-level security is on and no policy admits the role.
	HidesAllRows bool
}

func (p *Problem) Error() string { return p.Text }

// sequenceSettings is a result of sequences.sql.
type sequenceSettings struct {
	Name      string `json:"name"`
	Cache     int64  `json:"cache"`
	Increment int64  `json:"increment"`
}

// Sequence returns a *Problem unless the column's sequence issues its numbers in the order of the inserts. The table's
// name is quoted, and the column's is not.
func Sequence(ctx context.Context, query Query, table, column string) error {
	var sequences []sequenceSettings
	if err := readJSON(ctx, query, &sequences, "sequences", table, column); err != nil {
		return fmt.Errorf("inspect the sequence of table %s: %w", table, err)
	}

	for _, sequence := range sequences {
		if sequence.Cache > 1 {
			const format = "sequence %s has CACHE %d, so rows from different sessions are relayed out of order; " +
				"run: alter sequence %[1]s cache 1;"
			return &Problem{Text: fmt.Sprintf(format, sequence.Name, sequence.Cache)}
		}
		if sequence.Increment < 0 {
			const format = "sequence %s counts down, so rows are relayed in reverse order; " +
				"run: alter sequence %[1]s increment 1 no maxvalue;"
			return &Problem{Text: fmt.Sprintf(format, sequence.Name)}
		}
	}
	return nil
}

// Behind returns a *Problem if the sequence of an integer column would issue a number below one of the rows that meet
// an SQL condition. The table's name is quoted, and the column's is not.
func Behind(ctx context.Context, query Query, table, column, condition string) error {
	var sequences []sequenceSettings
	if err := readJSON(ctx, query, &sequences, "sequences", table, column); err != nil {
		return fmt.Errorf("inspect the sequence of table %s: %w", table, err)
	}
	if len(sequences) == 0 || sequences[0].Increment < 0 {
		return nil
	}

	names := strings.NewReplacer("{table}", table, "{column}", usertable.Quote(column), "{condition}", condition)
	repair, err := query(ctx, names.Replace(sql("sequence_behind")), sequences[0].Name)
	if err != nil || repair == "" {
		return err
	}

	const format = "sequence %s is behind the rows of table %s, as after a move by logical replication; " +
		"stop the inserts and run: %s"
	return &Problem{Text: fmt.Sprintf(format, sequences[0].Name, table, repair)}
}

func readJSON(ctx context.Context, query Query, into any, name string, args ...any) error {
	text, err := query(ctx, sql(name), args...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), into)
}
