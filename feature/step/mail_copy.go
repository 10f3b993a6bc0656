package step

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/segment"
	jobstore "waggle/feature/job/store"
	"waggle/feature/step/store"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// This file moves the messages to jobs for `waggle copy`, under the rules of export.go and import.go.

// ExportMailboxes returns the messages to the queue's next jobs that have any.
func (s *Service) ExportMailboxes(
	ctx context.Context, tenant uuid.UUID, queue string, after uuid.UUID,
) (mailboxes []copyinfo.Mailbox, next uuid.UUID, _ error) {
	if !s.HasWorkflows() {
		return nil, uuid.Nil, nil
	}
	listed, err := store.ListMailboxes(ctx, s.env.DB, tenant, queue, after)
	if len(listed) == 0 {
		return nil, uuid.Nil, err
	}

	var keys []uuid.UUID
	timerKeys := map[uuid.UUID]string{}
	bytes := 0
	for i := 0; i < len(listed) && bytes < copyinfo.PageBytes; i++ {
		next = listed[i].Key
		keys = append(keys, next)
		timerKeys[next] = listed[i].TimerKey
		bytes += listed[i].Bytes + listed[i].Sent*stepOverhead
	}

	rows, err := store.ReadMail(ctx, s.env.DB, listed[0].Queue, keys)
	if err != nil {
		return nil, uuid.Nil, err
	}
	for i := range rows {
		row := &rows[i]
		message, err := s.exportMessage(listed[0].Queue, row)
		if err != nil {
			return nil, uuid.Nil, err
		}

		if i == 0 || row.Job != rows[i-1].Job {
			mailboxes = append(mailboxes, copyinfo.Mailbox{Key: row.Job, TimerKey: timerKeys[row.Job]})
		}
		mailbox := &mailboxes[len(mailboxes)-1]
		mailbox.Messages = append(mailbox.Messages, message)
	}
	return mailboxes, next, nil
}

func (s *Service) exportMessage(queue int64, row *store.Mail) (message copyinfo.Mail, err error) {
	message = copyinfo.Mail{ID: row.ID, Topic: row.Topic, StoredAt: row.StoredAt.UTC()}
	message.Text = row.Body
	if !row.Sealed || row.Body == nil {
		return message, nil
	}

	message.Encrypted = true
	if message.Text, err = segment.OpenPayload(row.Body, s.messageCipher(queue, row.Job)); err != nil {
		return message, errNoKey(err)
	}
	return message, nil
}

// ImportMailboxes adds the messages that the jobs lack, and drops those that they have received at the source. It wakes
// the jobs that wait for a new one.
func (s *Service) ImportMailboxes(
	ctx context.Context, tenant uuid.UUID, queue string, mailboxes []copyinfo.Mailbox,
) error {
	ctx = pg.OneHistory(ctx)
	if err := s.admitWorker(ctx, tenant, true); err != nil {
		return err
	}
	scope, err := jobstore.FindScope(ctx, s.env.DB, tenant, queue, taskinfo.Group, "")
	if err != nil {
		return err
	}
	rows, err := s.encodeMailboxes(scope, mailboxes)
	if err != nil {
		return err
	}

	results := make([]store.InsertedMessage, len(rows))
	w := waking{tenant: tenant, queues: []string{queue}}
	w.find = func(batch *pgx.Batch) {
		for i, row := range rows {
			store.ImportMessage(batch, row, row.Value.Size == 0, &results[i])
		}
	}
	w.found = func(*pg.BundleTx) map[int64][]uuid.UUID {
		var awaiting []uuid.UUID
		for i, result := range results {
			if result.IsAwaited {
				awaiting = append(awaiting, rows[i].Job)
			}
		}
		return map[int64][]uuid.UUID{scope.Queue: awaiting}
	}
	return s.wake(ctx, w)
}

func (s *Service) encodeMailboxes(scope *jobstore.Scope, mailboxes []copyinfo.Mailbox) ([]*store.NewMessage, error) {
	seals := s.seals(scope.Options)
	var rows []*store.NewMessage
	for _, mailbox := range mailboxes {
		for _, message := range mailbox.Messages {
			value, err := encode(message.Text, seals || message.Encrypted, s.messageCipher(scope.Queue, mailbox.Key))
			if err != nil {
				return nil, err
			}
			rows = append(rows, &store.NewMessage{
				Queue: scope.Queue, Job: mailbox.Key, TimerKey: mailbox.TimerKey,
				ID: message.ID, Topic: message.Topic, Value: value, StoredAt: &message.StoredAt,
			})
		}
	}
	return rows, nil
}
