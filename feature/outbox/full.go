package outbox

import (
	"fmt"
	"slices"

	"waggle/feature/outbox/store"
	"waggle/pg"
)

// hold keeps the rows of one batch that are for full queues pending, and lets polls skip their like until the next
// rescan. A queue counts as full until then, so that no row overtakes a skipped one.
//
// A row that is routed to several queues waits as a whole, because its retries could outlast the deduplication window
// of the others. The later rows of its key wait behind it.
type hold struct {
	*run
	left map[*store.Row]outcome
	keys map[string]bool
}

func (r *run) newHold(left map[*store.Row]outcome) *hold {
	return &hold{run: r, left: left, keys: map[string]bool{}}
}

// apply notes the full queues, and returns the messages that need not wait.
func (h *hold) apply(full []pg.QueueName, messages []routed) []routed {
	for _, queue := range full {
		if h.full == nil {
			h.full = map[string]bool{}
		}
		h.full[queue.Name] = true
		h.refusal = fmt.Errorf("queue %q is full (queue_full), so its rows wait: raise its maxBytes, "+
			"or run `waggle why QUEUE` to see what holds retention back", queue.Name)
	}
	if len(h.full) == 0 {
		return messages
	}

	for i := range messages {
		m := &messages[i]
		if h.left[m.Source] != postponed && (h.full[m.Message.Queue] || h.keys[m.Source.Key]) {
			h.postpone(m.Source)
		}
	}
	return slices.DeleteFunc(messages, func(m routed) bool { return h.left[m.Source] == postponed })
}

func (h *hold) postpone(row *store.Row) {
	h.left[row] = postponed

	hasRoom := func(queue string) bool { return !h.full[queue] }
	switch {
	case !slices.ContainsFunc(h.routedQueues(row.Topic), hasRoom):
		skip(h, &h.locked.Topics, row.Topic)
	case row.Key == "":
		skip(h, &h.locked.Sequences, row.Sequence)
	default:
		h.keys[row.Key] = true
		skip(h, &h.locked.Keys, row.Key)
	}
}

// skip adds to one of the lists in locked, if that has room.
func skip[T comparable](h *hold, list *[]T, name T) {
	if len(*list) < maxHeld && !slices.Contains(*list, name) {
		*list = append(*list, name)
		h.skipsMore = true
	}
}
