package host

import (
	"context"
	"time"

	"waggle/broker"
	"waggle/client"
	"waggle/pg"
)

// A connector's error can quote a message. If its queue is encrypted, the text stays in memory, for the status, and
// logs and alerts get withheldError.
const withheldError = "the error may quote an encrypted message; `waggle connector list` shows the current one"

// redactTimeout bounds the read of a queue's options.
const redactTimeout = time.Second

// ListForAlerts is List with errors that may be stored.
func (h *Host) ListForAlerts(ctx context.Context) []client.Connector {
	ctx, cancel := context.WithTimeout(ctx, 2*redactTimeout)
	defer cancel()

	current := h.current.Load()
	list := current.list(ctx, time.Second)
	for i := range list {
		c := &list[i]
		c.LastError = current.entries[keyOf(c.Kind, c.Name)].redact(ctx, c.LastError)
	}
	return list
}

// redact returns what may be logged or stored of an error.
func (e *entry) redact(ctx context.Context, text string) string {
	if text != "" && e.mayBeEncrypted(ctx) {
		return withheldError
	}
	return text
}

// mayBeEncrypted reports whether the connector's queue has ever been encrypted. If the database cannot say, that is
// assumed on a broker with a key.
func (e *entry) mayBeEncrypted(ctx context.Context) bool {
	env := &e.host.env
	if e.queue.Name == "" {
		return false
	}
	if env.DB == nil { // the broker has not reached its database yet
		return e.host.hasKey
	}

	ctx, cancel := context.WithTimeout(ctx, redactTimeout)
	defer cancel()
	queues, err := env.DB.FindQueues(ctx, []pg.QueueName{e.queue})
	if err != nil {
		return e.host.hasKey
	}
	if len(queues) == 0 {
		return false
	}

	options, _ := broker.ParseOptions(queues[0].Options) // unreadable options count as defaults, as in a round
	return options.EncryptionEnabled || options.EverEncrypted
}
