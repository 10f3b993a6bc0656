package waggletest

import (
	"cmp"
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/payload"
)

// RunHandler delivers an item to a handler once, as the given attempt, counted from 1. The item comes from
// Recorder.Sent or Stream.Item. As in a worker, a panic is a failure, and a payload that does not decode is
// dead-lettered. An invalid item has an outcome with only Err. The outcome holds the result and the last progress that
// the handler has set.
func RunHandler(ctx context.Context, handler worker.Handler, item client.Item, attempt int) worker.Outcome {
	message, err := messageOf(item)
	if err != nil {
		return worker.Outcome{Err: err}
	}

	message.DeliveryAttempt = attempt
	return handler.Try(ctx, message)
}

func messageOf(item client.Item) (client.Message, error) {
	stored, encoding, err := item.Stored()
	if err != nil {
		return client.Message{}, err
	}

	message := client.Message{
		ID: uuid.NewString(), TransactionID: cmp.Or(item.TransactionID, uuid.NewString()), CreatedAt: time.Now(),
		Partition: cmp.Or(item.Partition, "Default"), PartitionID: uuid.NewString(),
		LeaseID: uuid.NewString(), Group: client.QueueMode,
		Data: stored, Key: item.Key, Headers: item.Headers, SchemaVersion: item.SchemaVersion, Wire: item.Wire.Clone(),
	}
	if encoding == "" {
		return message, nil
	}

	form, err := payload.ParseEncoding(string(encoding))
	message.Data = payload.JSON(form, stored)
	message.Wire = cmp.Or(message.Wire, &client.Wire{})
	message.Wire.Encoding = encoding
	return message, err
}
