package sequences

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
)

//go:embed sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// once runs a statement without preparing it.
const once = pgx.QueryExecModeExec

// margin is the least distance between the highest known ID and the next one after a repair. The distance is at most
// twice that, so the 34 bits that a message ID has for its partition last for over a thousand moves.
const margin = 5_000_000

// State is what Inspect has found.
type State struct {
	// Unreadable names the sequences that this role may not read.
	Unreadable []string
	// Missing says that the database has no waggle tables that this role may read.
	Missing bool
	// Partial says that an identity table or its primary key is missing. A restore adds the keys after the rows.
	Partial bool

	readings []reading
}

// reading compares a sequence with the IDs in use.
type reading struct {
	access
	last, highest int64
}

func (r reading) isBehind() bool { return r.last < r.highest }

// column is a result of survey.sql.
type column struct {
	Empty bool `json:"empty"`
	// Keyed says that the table has its primary key.
	Keyed bool `json:"keyed"`
	// Sequence is nil unless an ascending sequence fills the column.
	Sequence *access `json:"sequence"`
}

// access is the name of a sequence, and this role's privileges on it.
type access struct {
	Name      string `json:"name"`
	Literal   string `json:"literal"`
	MaySelect bool   `json:"maySelect"`
	MayUse    bool   `json:"mayUse"`
	MayUpdate bool   `json:"mayUpdate"`
}

// Inspect compares the sequences with the IDs in use, on an idle connection, and changes nothing. It reads only the
// ends of indexes, except for a sequence that was never used, or once a sequence has proved to be behind.
func Inspect(ctx context.Context, conn *pgx.Conn) (*State, error) {
	columns, err := survey(ctx, conn)
	if err != nil {
		return nil, fmt.Errorf("list sequences: %w", err)
	}

	from := inspection{conn: conn, columns: columns}
	state, err := from.read(ctx)
	if err != nil || len(state.Behind()) == 0 {
		return state, err
	}

	from.thorough = true
	return from.read(ctx)
}

// Behind names the sequences that would issue an ID that is in use.
func (s *State) Behind() []string {
	var names []string
	for _, r := range s.readings {
		if r.isBehind() {
			names = append(names, r.Name)
		}
	}
	return names
}

// Command returns the statement that advances the sequences. It needs the update privilege on them.
func (s *State) Command() string {
	// setval is not transactional. Those that are behind come last, so that an interrupted repair is noticed.
	var ahead, behind []string
	for _, r := range s.readings {
		value := fmt.Sprintf("(%s, %d)", r.Literal, r.highest)
		if r.isBehind() {
			behind = append(behind, value)
		} else {
			ahead = append(ahead, value)
		}
	}

	lines := strings.Split(strings.TrimSpace(sql("advance")), "\n")
	return strings.NewReplacer(
		"{values}", strings.Join(slices.Concat(ahead, behind), ", "),
		"{margin}", strconv.Itoa(margin),
		"{jump}", strconv.Itoa(2*margin),
	).Replace(lines[len(lines)-1])
}

// survey returns the catalog's columns by "table.column".
func survey(ctx context.Context, conn *pgx.Conn) (columns map[string]column, err error) {
	var tables, names []string
	for _, s := range catalog {
		for _, h := range s.allHolders() {
			tables = append(tables, h.table)
			names = append(names, h.column)
		}
	}

	var text string
	err = transact(ctx, conn, func(tx pgx.Tx) error {
		return tx.QueryRow(ctx, sql("survey"), once, tables, names).Scan(&text)
	})
	if err != nil {
		return nil, err
	}

	err = json.Unmarshal([]byte(text), &columns)
	return columns, err
}

func transact(ctx context.Context, conn *pgx.Conn, run func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, sql("settings")); err != nil {
			return err
		}
		return run(tx)
	})
}

// inspection reads each table in a transaction of its own, so it cannot deadlock with a migration or a restore.
type inspection struct {
	conn    *pgx.Conn
	columns map[string]column
	// thorough includes the columns that have no index.
	thorough bool
}

func (i inspection) read(ctx context.Context) (*State, error) {
	state := &State{Missing: len(i.columns) == 0}
	for _, s := range catalog {
		owner, exists := i.columns[s.table+"."+s.column]
		if !owner.Keyed && (exists || s.baseline) {
			state.Partial = true
		}
		if owner.Sequence == nil {
			continue
		}
		if !owner.Sequence.MaySelect && !owner.Sequence.MayUse {
			state.Unreadable = append(state.Unreadable, owner.Sequence.Name)
			continue
		}

		r, err := i.compare(ctx, s, *owner.Sequence)
		if err != nil {
			return nil, fmt.Errorf("check sequence %s: %w", owner.Sequence.Name, err)
		}
		state.readings = append(state.readings, r)
	}
	return state, nil
}

// compare reads the sequence after the tables, so that a concurrent insert cannot make it seem behind.
func (i inspection) compare(ctx context.Context, s sequence, of access) (r reading, err error) {
	r.access = of
	holders := slices.DeleteFunc(s.allHolders(), func(h holder) bool {
		found, exists := i.columns[h.table+"."+h.column]
		return !exists || found.Empty
	})
	if len(holders) == 0 {
		return r, nil
	}

	before, err := i.last(ctx, of)
	if err != nil {
		return r, err
	}
	for _, h := range holders {
		if !h.indexed && !i.thorough && before > 0 {
			continue
		}
		highest, err := i.highest(ctx, h)
		if err != nil {
			return r, err
		}
		r.highest = max(r.highest, highest)
	}

	r.last = before
	if r.isBehind() {
		r.last, err = i.last(ctx, of)
	}
	return r, err
}

func (i inspection) highest(ctx context.Context, in holder) (id int64, err error) {
	statement := strings.NewReplacer("{table}", in.table, "{column}", in.column).Replace(sql(in.statement))
	err = i.conn.QueryRow(ctx, statement, once).Scan(&id)
	return id, err
}

func (i inspection) last(ctx context.Context, of access) (value int64, err error) {
	statement := strings.ReplaceAll(sql("last_used"), "{sequence}", of.Literal)
	if of.MaySelect {
		statement = strings.ReplaceAll(sql("last_selected"), "{sequence}", of.Name)
	}
	err = i.conn.QueryRow(ctx, statement, once).Scan(&value)
	return value, err
}
