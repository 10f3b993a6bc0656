package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/google/pprof/profile"
)

// Profile is what the first broker and the server spent their time on during one side.
type Profile struct {
	Side string `json:"side"`
	// CPU and Allocations are the functions of the first broker that took most, Statements those of the server.
	CPU         []FunctionShare  `json:"cpu,omitempty"`
	Allocations []FunctionShare  `json:"allocations,omitempty"`
	Statements  []StatementShare `json:"statements,omitempty"`
	// Text are the same as tables.
	Text string `json:"-"`
}

// FunctionShare is a function's part of all samples: by itself, and with all that it called.
type FunctionShare struct {
	Function string  `json:"function"`
	Own      float64 `json:"own"`
	All      float64 `json:"all"`
}

// StatementShare is what a statement cost during a side.
type StatementShare struct {
	Statement string  `json:"statement"`
	Calls     int64   `json:"calls"`
	Millis    float64 `json:"millis"`
	Rows      int64   `json:"rows"`
	WAL       int64   `json:"walBytes"`
	Blocks    int64   `json:"blocks"`
}

const (
	profileFunctions  = 25
	profileStatements = 12
	// profileGrace is how much longer than the profile its answer may take.
	profileGrace = 10 * time.Second
)

// profileSide begins to look at what a side does, for so long. The function that it returns waits for the end and keeps the profile.
func (r *runner) profileSide(ctx context.Context, side string, length time.Duration) (finish func() error) {
	if !r.config.Profile || r.round != r.config.Rounds-1 || r.cluster.Brokers[0].Admin == "" {
		return func() error { return nil }
	}
	ctx, cancel := context.WithTimeout(ctx, length+profileGrace)
	seconds := max(int(length.Seconds()), 1)
	fetch := func(name string) <-chan fetched {
		out := make(chan fetched, 1)
		go func() {
			out <- fetchProfile(ctx, r.cluster.Brokers[0].Admin+"/debug/pprof/"+name)
		}()
		return out
	}
	// What was allocated is known as of the last collection, and there may be none within a short side.
	const allocations = "heap?gc=1"
	cpu, first := fetch(fmt.Sprintf("profile?seconds=%d", seconds)), fetch(allocations)
	before, counted := r.statements(ctx)
	return func() error {
		defer cancel()
		p := Profile{Side: side}
		if counted {
			after, _ := r.statements(ctx)
			p.Statements = statementsBetween(before, after)
		}
		c, begun, ended := <-cpu, <-first, <-fetch(allocations)
		if err := errors.Join(c.err, begun.err, ended.err); err != nil {
			return fmt.Errorf("profile %s: %w", side, err)
		}
		begun.profile.Scale(-1)
		allocated, err := profile.Merge([]*profile.Profile{begun.profile, ended.profile})
		if err != nil {
			return fmt.Errorf("profile %s: %w", side, err)
		}
		p.CPU, p.Allocations = topFunctions(c.profile, "cpu"), topFunctions(allocated, "alloc_space")
		p.Text = p.text()
		r.profiles = append(r.profiles, p)
		return nil
	}
}

type fetched struct {
	profile *profile.Profile
	err     error
}

func fetchProfile(ctx context.Context, url string) fetched {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return fetched{err: err}
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fetched{err: err}
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 200))
		return fetched{err: fmt.Errorf("status %d: %s", response.StatusCode, text)}
	}
	parsed, err := profile.Parse(response.Body)
	return fetched{parsed, err}
}

// topFunctions adds samples up by function; kind names the value that counts.
func topFunctions(p *profile.Profile, kind string) []FunctionShare {
	at := slices.IndexFunc(p.SampleType, func(t *profile.ValueType) bool { return t.Type == kind })
	if at < 0 {
		return nil
	}
	own, all, total := map[string]int64{}, map[string]int64{}, int64(0)
	for _, s := range p.Sample {
		value := s.Value[at]
		total += value
		seen := map[string]bool{}
		for i, location := range s.Location {
			for j, line := range location.Line {
				name := line.Function.Name
				if i == 0 && j == 0 {
					own[name] += value
				}
				if !seen[name] {
					seen[name] = true
					all[name] += value
				}
			}
		}
	}
	if total == 0 {
		return nil
	}
	share := func(n int64) float64 { return float64(n) / float64(total) }
	var out []FunctionShare
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out, FunctionShare{name, share(own[name]), share(all[name])})
	}
	byOwn := slices.Clone(out)
	slices.SortStableFunc(byOwn, func(a, b FunctionShare) int { return cmp.Compare(b.Own, a.Own) })
	slices.SortStableFunc(out, func(a, b FunctionShare) int { return cmp.Compare(b.All, a.All) })
	// Those that lead either order; a function is listed once.
	top := byOwn[:min(len(byOwn), profileFunctions)]
	for _, f := range out[:min(len(out), profileFunctions)] {
		if !slices.Contains(top, f) {
			top = append(top, f)
		}
	}
	return top
}

type statementCount struct {
	text                     string
	calls, rows, wal, blocks int64
	millis                   float64
}

// statements reads the server's counters; false when it does not count, which is noted once.
func (r *runner) statements(ctx context.Context) (map[int64]statementCount, bool) {
	if r.db == nil {
		return nil, false
	}
	rows, err := r.db.conn.Query(ctx, sqlText("read_statements"))
	if err != nil {
		r.note("no statements in the profile: pg_stat_statements is unavailable: %v", err)
		return nil, false
	}
	defer rows.Close()
	out := map[int64]statementCount{}
	for rows.Next() {
		var id int64
		var c statementCount
		if err := rows.Scan(&id, &c.calls, &c.millis, &c.rows, &c.wal, &c.blocks, &c.text); err != nil {
			r.note("no statements in the profile: %v", err)
			return nil, false
		}
		out[id] = c
	}
	if err := rows.Err(); err != nil {
		r.note("no statements in the profile: pg_stat_statements is unavailable: %v", err)
		return nil, false
	}
	return out, true
}

// statementsBetween are the dearest statements of what lies between two looks.
func statementsBetween(before, after map[int64]statementCount) []StatementShare {
	var out []StatementShare
	for _, id := range slices.Sorted(maps.Keys(after)) {
		a, b := after[id], before[id]
		if a.calls > b.calls {
			out = append(out, StatementShare{statementName(a.text), a.calls - b.calls, a.millis - b.millis, a.rows - b.rows, a.wal - b.wal, a.blocks - b.blocks})
		}
	}
	slices.SortStableFunc(out, func(a, b StatementShare) int { return cmp.Compare(b.Millis, a.Millis) })
	return out[:min(len(out), profileStatements)]
}

// statementName is the beginning of the statement's first line: the product's statements say there what they are.
func statementName(text string) string {
	line, _, _ := strings.Cut(strings.TrimLeft(text, "- \n"), "\n")
	const most = 70
	if runes := []rune(line); len(runes) > most {
		line = string(runes[:most]) + "…"
	}
	return line
}

func writeProfiles(w io.Writer, profiles []Profile) {
	for _, p := range profiles {
		fmt.Fprintf(w, "\nprofile of %s\n%s", p.Side, p.Text)
	}
}

// withoutTypes leaves out the type arguments of generic functions, which may be whole structs.
func withoutTypes(function string) string {
	var out strings.Builder
	depth := 0
	for _, r := range function {
		if r == ']' {
			depth--
		}
		if depth == 0 {
			out.WriteRune(r)
		}
		if r == '[' {
			if depth == 0 {
				out.WriteString("...")
			}
			depth++
		}
	}
	return out.String()
}

func (p *Profile) text() string {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	functions := func(title string, list []FunctionShare) {
		fmt.Fprintf(table, "%s\tself %%\tcumulative %%\n", title)
		for _, f := range list {
			fmt.Fprintf(table, "%s\t%.1f\t%.1f\n", withoutTypes(f.Function), 100*f.Own, 100*f.All)
		}
		fmt.Fprintln(table)
	}
	functions("CPU time of the first broker", p.CPU)
	functions("bytes allocated by the first broker", p.Allocations)
	if len(p.Statements) > 0 {
		fmt.Fprintln(table, "statement\tcalls\tms\tus per call\trows\tWAL bytes\tblocks")
		for _, s := range p.Statements {
			fmt.Fprintf(table, "%s\t%d\t%.0f\t%.0f\t%d\t%d\t%d\n", s.Statement, s.Calls, s.Millis, 1000*s.Millis/float64(s.Calls), s.Rows, s.WAL, s.Blocks)
		}
	}
	_ = table.Flush() // to memory
	return out.String()
}
