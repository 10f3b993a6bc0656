package plantest

import (
	"fmt"
	"slices"
	"strings"
)

// node is a step of a plan, in the JSON format of EXPLAIN.
type node struct {
	Type         string   `json:"Node Type"`
	Relationship string   `json:"Parent Relationship"`
	Table        string   `json:"Relation Name"`
	Alias        string   `json:"Alias"`
	Index        string   `json:"Index Name"`
	IndexCond    string   `json:"Index Cond"`
	Filter       string   `json:"Filter"`
	JoinType     string   `json:"Join Type"`
	JoinFilter   string   `json:"Join Filter"`
	HashCond     string   `json:"Hash Cond"`
	MergeCond    string   `json:"Merge Cond"`
	SortKey      []string `json:"Sort Key"`
	Children     []*node  `json:"Plans"`
}

// finding is a scan that reads more of a growing table than the statement needs.
type finding struct{ table, problem string }

// sorts reports whether the scan is bounded, but does not stop at the rows that are needed.
func (f finding) sorts() bool { return strings.HasPrefix(f.problem, "sorts") }

// surroundings is what the nodes above a scan do with its rows.
type surroundings struct {
	// joins are the join conditions that discard rows of the scan.
	joins []string
	// limited says that only the first rows are used, and sortKey by what they are sorted before that.
	limited bool
	sortKey string
}

// around returns the surroundings of one of n's children.
func (s surroundings) around(n, child *node) surroundings {
	if child.Relationship == "InitPlan" || child.Relationship == "SubPlan" {
		return surroundings{}
	}

	switch n.Type {
	case "Limit":
		return surroundings{limited: true}
	case "Sort":
		s.sortKey, _, _ = strings.Cut(n.SortKey[0], " ")
		return s
	case "LockRows", "Result", "Hash", "Materialize", "Memoize":
		return s
	case "Nested Loop", "Hash Join", "Merge Join":
		if !keepsUnmatched(n.JoinType, child.Relationship) {
			s.joins = slices.Concat(s.joins, []string{n.JoinFilter, n.HashCond, n.MergeCond})
		}
		return s
	}
	return surroundings{}
}

// keepsUnmatched reports whether a join needs the rows of one side that have no partner.
func keepsUnmatched(join, side string) bool {
	switch join {
	case "Left", "Anti":
		return side == "Outer"
	case "Right", "Right Anti":
		return side == "Inner"
	}
	return join == "Full"
}

// inspect returns the findings of a plan.
func (c catalog) inspect(n *node, above surroundings) []finding {
	var findings []finding
	if _, grows := c[n.Table]; grows && n.Type != "ModifyTable" && n.Type != "Tid Scan" {
		if problem := c.judge(n, n, above); problem != "" {
			findings = append(findings, finding{n.Table, problem})
		}
	}

	for _, child := range n.Children {
		findings = append(findings, c.inspect(child, above.around(n, child))...)
	}
	return findings
}

// judge returns the problem of a scan, if it has one. access is the scan itself, or a part of its bitmap.
func (c catalog) judge(scan, access *node, above surroundings) string {
	if access.Index != "" {
		return c.judgeIndex(scan, access, above)
	}
	if !strings.HasPrefix(access.Type, "Bitmap") {
		return "reads the whole table"
	}

	for _, child := range access.Children {
		if !strings.HasPrefix(child.Type, "Bitmap") {
			continue
		}
		if problem := c.judge(scan, child, above); problem != "" {
			return problem
		}
	}
	return ""
}

func (c catalog) judgeIndex(scan, access *node, above surroundings) string {
	indexes := c[scan.Table]
	chosen := indexes[slices.IndexFunc(indexes, func(i index) bool { return i.Name == access.Index })]

	var known conditions
	known.add(access.IndexCond, "")
	used := known.reachIn(chosen)
	if used.unique {
		return ""
	}
	if len(used.equal) == 0 && !used.ranged {
		return "reads " + chosen.Name + " without a bound on its first column"
	}

	known.add(scan.Filter, "")
	for _, join := range above.joins {
		known.add(join, scan.Alias+".")
	}
	sortKey := strings.TrimPrefix(above.sortKey, scan.Alias+".")

	for _, other := range indexes {
		if other.Partial && other.Name != chosen.Name {
			continue
		}

		possible := known.reachIn(other)
		asNarrow := possible.covers(used) && (possible.next == used.next || !hasOneValue(access.IndexCond, used.next))
		if !used.covers(possible) && (possible.unique || asNarrow && !chosen.Partial) {
			return fmt.Sprintf("searches %s by %v, but could search %s by %v",
				chosen.Name, used.equal, other.Name, possible.equal)
		}
		hasOrder := sortKey != "" && possible.next == sortKey && (!used.ranged || used.next == sortKey)
		if asNarrow && above.limited && hasOrder {
			return fmt.Sprintf("sorts what it finds in %s to take the first rows, but %s has that order",
				chosen.Name, other.Name)
		}
		if asNarrow && possible.ranged && !used.ranged && !chosen.Partial {
			return fmt.Sprintf("searches %s by %v, but %s could also apply the bound on %s",
				chosen.Name, used.equal, other.Name, possible.next)
		}
	}
	return ""
}
