package pg

import (
	"context"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/storage/migration"
)

// ReplayLetter is a dead letter that is about to be replayed for its group.
type ReplayLetter struct {
	// ID is the dead letter's.
	ID int64
	// Partition is the partition's row ID.
	Partition int64
	// Group is the group's name.
	Group string
	// Offset is negative for a message that never entered the log.
	Offset int64
	// MessageID is the original message's.
	MessageID uuid.UUID
	// Sealed says that Payload is encrypted.
	Sealed bool
	// Payload is nil unless the message has metadata or is encrypted.
	Payload []byte
	// KeyHash is set by the caller, and is 0 for a message without a key.
	KeyHash uint64 `db:"-"`
}

// GroupReplays is the result of ReplayForGroups.
type GroupReplays struct {
	// Replayed counts the dead letters that have become replays.
	Replayed int
	// Groups are the row IDs of the letters' groups, by name.
	Groups map[string]int64
	// Refused is the first letter that could not be replayed, or nil. Later ones were not tried.
	Refused *ReplayLetter
	// Full says that its group has too many replays, and Kafka that it reads the partition over Kafka. Otherwise the
	// group has no cursor in the partition.
	Full, Kafka bool
}

// ReplayHook runs under the locks of the groups, just before the dead letters with these IDs become replays. Some of
// them may be gone. It runs again if the transaction is retried, and its error rolls that back.
type ReplayHook func(ctx context.Context, tx Tx, letters []int64) error

// ReplayForGroups turns dead letters of one queue into replays for their own groups, in order and in one transaction.
// A group gets no more than maxPending. before may be nil.
func (d *DB) ReplayForGroups(
	ctx context.Context, queue int64, letters []ReplayLetter, maxPending int, before ReplayHook,
) (result GroupReplays, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		targets, err := d.lockReplayTargets(ctx, tx, queue, letters, maxPending)
		if err != nil {
			return err
		}

		result = GroupReplays{Groups: targets.groups}
		var ids, hashes []int64
		for i := range letters {
			l := &letters[i]
			if targets.kafka[replayTarget{l.Partition, l.Group}] {
				result.Refused = l
				result.Kafka = true
				break
			}
			hasCursor := targets.cursors[replayTarget{l.Partition, l.Group}]
			if !hasCursor || l.Offset < 0 || targets.pending[l.Group] >= maxPending {
				result.Refused = l
				result.Full = hasCursor && l.Offset >= 0
				break
			}
			targets.pending[l.Group]++
			ids = append(ids, l.ID)
			hashes = append(hashes, int64(l.KeyHash))
		}

		if before != nil {
			if err := before(ctx, tx, ids); err != nil {
				return err
			}
		}
		if err := tx.QueryRow(ctx, statement("replay_move"), ids, hashes).Scan(&result.Replayed); err != nil {
			return err
		}
		if err := resumeFlows(ctx, tx, queue, letters[:len(ids)], nil, nil); err != nil {
			return err
		}
		audit.Count(tx, "deadLetters", int64(result.Replayed))
		_, err = tx.Exec(ctx, statement("settings_publish"), queue)
		return err
	})
	if err != nil {
		return GroupReplays{}, fmt.Errorf("replay dead letters: %w", err)
	}
	return result, nil
}

// replayTarget names a cursor.
type replayTarget struct {
	Partition int64
	Group     string
}

// replayTargets are the locked groups and cursors of some dead letters.
type replayTargets struct {
	groups  map[string]int64
	cursors map[replayTarget]bool
	// kafka has those of the cursors that Kafka clients use.
	kafka map[replayTarget]bool
	// pending counts each group's replays. It may be too high while all the letters still fit.
	pending map[string]int
}

func (d *DB) lockReplayTargets(ctx context.Context, tx pgx.Tx, queue int64, letters []ReplayLetter, maxPending int,
) (replayTargets, error) {
	partitions := make([]int64, len(letters))
	names := make([]string, len(letters))
	for i := range letters {
		partitions[i] = letters[i].Partition
		names[i] = letters[i].Group
	}

	targets := replayTargets{
		groups: map[string]int64{}, cursors: map[replayTarget]bool{}, kafka: map[replayTarget]bool{},
		pending: map[string]int{},
	}
	var name string
	var number int64
	each := func(use func()) func(pgx.Rows) error {
		return func(rows pgx.Rows) error {
			_, err := pgx.ForEachRow(rows, []any{&number, &name}, func() error {
				use()
				return nil
			})
			return err
		}
	}

	countPending := statement("replay_pending")
	if d.HasStep(migration.Steps) {
		countPending = statement("replay_pending_letters")
	}

	batch := &pgx.Batch{}
	batch.Queue(statement("settings_lock_queue"), queue)
	batch.Queue(statement("lock_partitions"), partitions)
	batch.Queue(statement("replay_lock_groups"), queue, names).Query(each(func() {
		targets.groups[name] = number
	}))
	batch.Queue(statement("replay_lock_cursors"), queue, partitions, names).Query(each(func() {
		targets.cursors[replayTarget{number, name}] = true
	}))
	batch.Queue(statement("replay_kafka_cursors"), queue, partitions, names).Query(each(func() {
		targets.kafka[replayTarget{number, name}] = true
	}))
	batch.Queue(countPending, queue, names, maxPending-len(letters)).Query(each(func() {
		targets.pending[name] = int(number)
	}))
	return targets, tx.SendBatch(ctx, batch).Close()
}

// PublishGroupLimits brings the limits in the queue's options up to date after a group's last replay was settled.
func (d *DB) PublishGroupLimits(ctx context.Context, queue int64) error {
	return d.write(ctx, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, statement("settings_lock_queue"), queue); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, statement("settings_publish"), queue)
		return err
	})
}
