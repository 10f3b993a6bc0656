package outbox

import (
	"context"
	"slices"
	"time"

	"waggle/feature/outbox/store"
)

const (
	// bulkyPayload is the size from which a backlog of a few thousand rows delays other topics by seconds.
	bulkyPayload = 64 << 10
	// maxBulky bounds the topics that are passed.
	maxBulky = 100
	// passPause is the pause after a search for other topics, as a multiple of its duration. The search reads the
	// entry of every row that it passes, so this bounds its share of the relay's time.
	passPause = 4
)

// passBulky follows a batch that was filled by large rows with one batch of other topics, so that those do not wait for
// the whole backlog.
func (r *run) passBulky(ctx context.Context, full []*store.Row) (int, error) {
	r.noteBulky(full)
	if len(r.bulky) == 0 || time.Now().Before(r.passAt) {
		return 0, nil
	}

	skip := r.locked
	skip.Topics = slices.Concat(skip.Topics, r.bulky)
	began := time.Now()
	rows, err := r.pending(ctx, r.Table, skip)
	if err != nil {
		return 0, err
	}
	r.passAt = time.Now().Add(passPause * time.Since(began))

	// With routes, a topic can share a queue with a bulky one. Its rows keep their turn, and so do all later ones.
	if shared := slices.IndexFunc(rows, r.sharesQueueWithBulky); shared >= 0 {
		rows = rows[:shared]
	}
	if len(rows) == 0 || r.Table.DB.History() != r.history {
		return 0, nil
	}

	if rows[len(rows)-1].FillsBatch {
		r.noteBulky(rows)
	}
	return r.moveBatch(ctx, rows)
}

func (r *run) noteBulky(rows []*store.Row) {
	for _, row := range rows {
		if len(row.Payload) >= bulkyPayload && len(r.bulky) < maxBulky && !slices.Contains(r.bulky, row.Topic) {
			r.bulky = append(r.bulky, row.Topic)
		}
	}
}

func (r *run) sharesQueueWithBulky(row *store.Row) bool {
	queues := r.routedQueues(row.Topic)
	if len(queues) == 0 {
		return false
	}

	for _, topic := range r.bulky {
		for _, queue := range r.routedQueues(topic) {
			if slices.Contains(queues, queue) {
				return true
			}
		}
	}
	return false
}

// routedQueues returns the queues of the routes that match a topic.
func (r *run) routedQueues(topic string) []string {
	var queues []string
	for i, pattern := range r.patterns {
		if pattern.MatchString(topic) {
			queues = append(queues, r.Config.Routes[i].Queues...)
		}
	}
	return queues
}
