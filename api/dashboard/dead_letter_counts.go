package dashboard

import (
	"context"
	"strings"
	"time"
)

// countTimeout leaves the rest of a page time to load. Counting reads an index entry for every dead letter.
const countTimeout = 3 * time.Second

// deadLetterCounts is the response of GET /api/v1/status/dead-letters.
type deadLetterCounts struct {
	Queues map[string]int64
	failed bool
	// note follows the table's title if the counts are old or missing.
	note string
}

// countDeadLetters does not fail the page: the list of queues is needed most when there are too many to count.
func (v *visit) countDeadLetters() deadLetterCounts {
	ctx, cancel := context.WithTimeout(v.ctx, countTimeout)
	defer cancel()
	hurried := *v
	hurried.ctx = ctx

	counts, err := getLag[deadLetterCounts](&hurried, "status/dead-letters")
	if err != nil {
		return deadLetterCounts{failed: true, note: "; their dead letters could not be counted"}
	}
	if hurried.lagNote != "" {
		counts.note = "; dead letters" + strings.TrimPrefix(hurried.lagNote, ",")
	}
	return counts
}

// cell links to a queue's dead letters, unless it is known to have none.
func (c deadLetterCounts) cell(queue string) cell {
	shown := number(c.Queues[queue])
	switch {
	case c.failed:
		shown.Text, shown.Href = "?", href("dead-letters", "queue", queue)
	case c.Queues[queue] > 0:
		shown.Class, shown.Href = "number bad", href("dead-letters", "queue", queue)
	}
	return shown
}
