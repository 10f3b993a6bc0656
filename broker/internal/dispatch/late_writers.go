package dispatch

import "slices"

// lateWriters are the open transactions whose segments polls would miss. The ready sets reload when one of them ends.
type lateWriters []string

// update records the writers that a read found open, and reports whether any of those known before the read has ended.
// Writers recorded during the read are kept.
func (l *lateWriters) update(before, open []string) (ended bool) {
	gone := func(id string) bool { return slices.Contains(before, id) && !slices.Contains(open, id) }
	all := append(slices.DeleteFunc(*l, gone), open...)
	slices.Sort(all)
	*l = slices.Compact(all)
	return slices.ContainsFunc(before, gone)
}
