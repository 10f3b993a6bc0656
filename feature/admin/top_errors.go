package admin

import (
	"cmp"
	"slices"
	"strings"

	"waggle/feature/admin/store"
)

const (
	maxTopErrors = 10
	// comparedErrorBytes is how much of an error decides its group, as in sum_dead_letters.sql.
	comparedErrorBytes = 500
)

// topErrors adds up clear and encrypted errors by their text, and returns the most frequent.
func (r *Reader) topErrors(stored []store.ErrorCount) []ErrorCount {
	counts := map[string]int64{}
	for _, e := range stored {
		text := r.keys.ShowErrorStart(e.Queue, e.Text)
		text = strings.ToValidUTF8(text[:min(len(text), comparedErrorBytes)], "\ufffd")
		counts[text] += e.Count
	}

	top := make([]ErrorCount, 0, len(counts))
	for text, count := range counts {
		top = append(top, ErrorCount{Error: text, Count: count})
	}
	slices.SortFunc(top, func(a, b ErrorCount) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Error, b.Error))
	})
	return top[:min(len(top), maxTopErrors)]
}
