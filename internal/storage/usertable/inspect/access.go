package inspect

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
)

// The commands that Access can check.
const (
	Select = "select"
	Insert = "insert"
	Update = "update"
	Delete = "delete"
)

// access is the result of access.sql. Its names are quoted.
type access struct {
	Role        string          `json:"role"`
	Table       string          `json:"table"`
	Alias       string          `json:"alias"`
	ReadOnly    bool            `json:"readOnly"`
	RowSecurity bool            `json:"rowSecurity"`
	Commands    []command       `json:"commands"`
	Samples     json.RawMessage `json:"samples"`
}

type command struct {
	Name     string   `json:"name"`
	Granted  bool     `json:"granted"`
	Policies []policy `json:"policies"`
}

type policy struct {
	Name       string `json:"name"`
	Permissive bool   `json:"permissive"`
	Condition  string `json:"condition"`
}

// Access returns a *Problem unless the session can run the commands on every row of the table, whose name is quoted.
//
// A role cannot count the rows that are hidden from it. The policies are therefore evaluated on made-up rows: one that
// depends only on the role or the session admits them, and one that selects rows by their content does not.
func Access(ctx context.Context, query Query, table string, commands ...string) error {
	var found access
	if err := readJSON(ctx, query, &found, "access", table, strings.Join(commands, ",")); err != nil {
		return fmt.Errorf("inspect the privileges on table %s: %w", table, err)
	}

	if found.ReadOnly {
		const format = "the database of table %s is read-only; connect to the primary, " +
			"or turn default_transaction_read_only off"
		return &Problem{Text: fmt.Sprintf(format, found.Table)}
	}
	if err := found.checkPrivileges(); err != nil {
		return err
	}
	if !found.RowSecurity {
		return nil
	}

	for _, command := range found.Commands {
		if err := found.checkPolicies(ctx, query, command); err != nil {
			return err
		}
	}
	return nil
}

func (a *access) checkPrivileges() error {
	var missing []string
	for _, command := range a.Commands {
		if !command.Granted {
			missing = append(missing, command.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	const format = "role %s lacks privileges on table %s; run: grant %s on %[2]s to %[1]s;"
	return &Problem{Text: fmt.Sprintf(format, a.Role, a.Table, strings.Join(missing, ", "))}
}

// checkPolicies follows PostgreSQL's rule: a row must meet one permissive policy and all restrictive ones.
func (a *access) checkPolicies(ctx context.Context, query Query, command command) error {
	var permissive []string
	for _, policy := range command.Policies {
		if policy.Permissive {
			permissive = append(permissive, "("+policy.Condition+")")
		}
	}

	remedy := fmt.Sprintf("give the role BYPASSRLS, or run: create policy %s on %s to %s using (true);",
		a.policyName(), a.Table, a.Role)
	if len(permissive) == 0 {
		const format = "row-level security on table %s hides all rows from role %s: no policy allows it to %s; %s"
		return &Problem{Text: fmt.Sprintf(format, a.Table, a.Role, command.Name, remedy), HidesAllRows: true}
	}

	if !a.admits(ctx, query, strings.Join(permissive, " or ")) {
		const format = "row-level security on table %s hides rows from role %s: no policy allows it to %s every row; %s"
		return problemUnlessEnded(ctx, fmt.Sprintf(format, a.Table, a.Role, command.Name, remedy))
	}

	for _, policy := range command.Policies {
		if !policy.Permissive && !a.admits(ctx, query, policy.Condition) {
			const format = "row-level security on table %s hides rows from role %s: the restrictive policy %s " +
				"applies to it; give the role BYPASSRLS, or limit that policy to other roles"
			return problemUnlessEnded(ctx, fmt.Sprintf(format, a.Table, a.Role, policy.Name))
		}
	}
	return nil
}

// admits treats an error as a refusal, because a condition that reads an undefined setting fails on real rows too.
func (a *access) admits(ctx context.Context, query Query, condition string) bool {
	statement := fmt.Sprintf(sql("try_policies"), condition, a.Table, a.Alias)
	result, err := query(ctx, statement, string(a.Samples))
	return err == nil && result == "true"
}

// policyName includes the role, because a broker and a worker may each need a policy on one table.
func (a *access) policyName() string {
	if unquoted, quoted := strings.CutPrefix(a.Role, `"`); quoted {
		return `"waggle_` + unquoted
	}
	return "waggle_" + a.Role
}

// problemUnlessEnded keeps a cancelled statement from being blamed on a policy.
func problemUnlessEnded(ctx context.Context, text string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return &Problem{Text: text}
}
