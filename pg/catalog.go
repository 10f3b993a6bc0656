package pg

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// QueueName identifies a queue for people.
type QueueName struct {
	Tenant uuid.UUID
	Name   string
}

// Queue is a queue row. Options is a JSON object with the options that were ever set.
type Queue struct {
	ID          int64
	Tenant      uuid.UUID
	Name        string
	Namespace   string
	Task        string
	Options     []byte
	Version     int64
	WriteFormat int16
	// Made is by our clock, and later than the truth by what the answer took.
	Made time.Time
}

// NewQueue is what a queue that a push or pop makes begins with.
type NewQueue struct {
	QueueName
	Namespace string
	Task      string
}

func (q *Queue) scan(row pgx.CollectableRow, more ...any) error {
	var age time.Duration
	columns := []any{&q.ID, (*[16]byte)(&q.Tenant), &q.Name, &q.Namespace, &q.Task, &q.Options, &q.Version, &q.WriteFormat, &age}
	err := row.Scan(append(columns, more...)...)
	q.Made = time.Now().Add(-age)
	return err
}

func scanQueue(row pgx.CollectableRow) (q Queue, err error) {
	err = q.scan(row)
	return q, err
}

// EnsureQueues makes the queues that are missing and returns all of them, in no order.
func (d *DB) EnsureQueues(ctx context.Context, queues []NewQueue, options []byte) (found []Queue, err error) {
	var tenants [][16]byte
	var names, namespaces, tasks []string
	for _, q := range queues {
		tenants, names = append(tenants, q.Tenant), append(names, q.Name)
		namespaces, tasks = append(namespaces, q.Namespace), append(tasks, q.Task)
	}

	err = d.WriteIdempotent(ctx, func(batch *pgx.Batch) {
		batch.Queue(statement("ensure_queues"), tenants, names, namespaces, tasks, options)
		batch.Queue(statement("find_queues"), tenants, names).Query(collectInto(&found, scanQueue))
	})
	if err != nil {
		return nil, fmt.Errorf("create queues: %w", err)
	}
	return found, nil
}

// FindQueues returns those of the queues that exist.
func (d *DB) FindQueues(ctx context.Context, names []QueueName) ([]Queue, error) {
	tenants, texts := make([][16]byte, len(names)), make([]string, len(names))
	for i, n := range names {
		tenants[i], texts[i] = n.Tenant, n.Name
	}
	return collect(ctx, patient{d, d.pool}, "find_queues", scanQueue, tenants, texts)
}

// QueuesByID returns those of the queues that still exist.
func (d *DB) QueuesByID(ctx context.Context, ids []int64) ([]Queue, error) {
	return collect(ctx, patient{d, d.pool}, "queues_by_id", scanQueue, ids)
}

// Discovery is what a pop without a queue asks for; nil binds nothing.
type Discovery struct {
	Tenant          uuid.UUID
	Namespace, Task *string
}

// Discovered is a queue that a discovery finds.
type Discovered struct {
	Queue
	// Mark is the queue's part in the fingerprint of its discovery.
	Mark int64
}

// DiscoverQueues returns the tenant's queues with the namespace and task.
func (d *DB) DiscoverQueues(ctx context.Context, of Discovery) ([]Discovered, error) {
	return collect(ctx, patient{d, d.pool}, "discover_queues", func(row pgx.CollectableRow) (q Discovered, err error) {
		err = q.scan(row, &q.Mark)
		return q, err
	}, [16]byte(of.Tenant), of.Namespace, of.Task)
}

// Fingerprint tells one set of queues from another, even when there are as many in both.
func Fingerprint(queues []Discovered) (sum int64) {
	for i := range queues {
		sum ^= queues[i].Mark
	}
	return sum
}

// DiscoverFingerprints returns, at the same index, the Fingerprint of what each discovery would find.
func (d *DB) DiscoverFingerprints(ctx context.Context, discoveries []Discovery) ([]int64, error) {
	tenants := make([][16]byte, len(discoveries))
	namespaces, tasks := make([]*string, len(discoveries)), make([]*string, len(discoveries))
	for i, a := range discoveries {
		tenants[i], namespaces[i], tasks[i] = a.Tenant, a.Namespace, a.Task
	}
	out := make([]int64, len(discoveries))
	var i int
	var sum int64
	columns := []any{&i, &sum}
	err := forEach(ctx, d.pool, "discover_fingerprints", []any{tenants, namespaces, tasks}, columns, func() error {
		out[i] = sum
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("discover queues: %w", err)
	}
	return out, nil
}

// TenantCounts is how much of each a tenant has.
type TenantCounts struct {
	Queues, Partitions, Groups int64
}

// CountTenant counts what a tenant has. It reads that many index entries: callers remember the answer for a while.
func (d *DB) CountTenant(ctx context.Context, tenant uuid.UUID) (c TenantCounts, err error) {
	err = d.pool.QueryRow(ctx, statement("count_tenant"), [16]byte(tenant)).Scan(&c.Queues, &c.Partitions, &c.Groups)
	if err != nil {
		return c, fmt.Errorf("count tenant usage: %w", err)
	}
	return c, nil
}

// Configure makes the queue if it is missing and lets merge turn its row into the one to store, under the row's lock.
// created tells merge that nobody has set options before. The answer carries the new version.
func (d *DB) Configure(ctx context.Context, queue NewQueue, merge func(stored Queue, created bool) (Queue, error)) (Queue, error) {
	return d.ConfigureWith(ctx, queue, func(_ ConfigureTx, stored Queue, created bool) (Queue, error) { return merge(stored, created) })
}

// ConfigureWith is Configure for a merge function that needs to inspect the queue.
func (d *DB) ConfigureWith(ctx context.Context, queue NewQueue, merge func(tx ConfigureTx, stored Queue, created bool) (Queue, error)) (Queue, error) {
	out, err := d.configure(ctx, queue, false, merge)
	if errors.Is(err, errGateFirst) {
		return d.configure(ctx, queue, true, merge)
	}
	return out, err
}

func (d *DB) configure(ctx context.Context, queue NewQueue, lockGate bool,
	merge func(tx ConfigureTx, stored Queue, created bool) (Queue, error),
) (Queue, error) {
	var out Queue
	err := d.write(ctx, func(tx pgx.Tx) error {
		if lockGate {
			if _, err := tx.Exec(ctx, statement("records_gate")); err != nil {
				return err
			}
		}
		tag, err := tx.Exec(ctx, statement("ensure_queues"), [][16]byte{queue.Tenant}, []string{queue.Name},
			[]string{queue.Namespace}, []string{queue.Task}, []byte("{}"))
		if err != nil {
			return err
		}
		rows, err := collect(ctx, tx, "configure_lock", scanQueue, [16]byte(queue.Tenant), queue.Name)
		if err != nil {
			return err
		}
		if len(rows) == 0 {
			return errQueueVanished
		}
		if out, err = merge(ConfigureTx{tx, rows[0].ID, lockGate}, rows[0], tag.RowsAffected() == 1); err != nil {
			return err
		}
		if err := protectKafkaBacklog(ctx, tx, out.ID, rows[0].Options, out.Options); err != nil {
			return err
		}
		return tx.QueryRow(ctx, statement("configure_write"), out.ID, out.Options, out.Namespace, out.Task).Scan(&out.Version)
	})
	if errors.Is(err, errQueueVanished) {
		return d.configure(ctx, queue, lockGate, merge)
	}
	return out, err
}

// errQueueVanished is a queue deleted between two statements of one transaction.
var errQueueVanished = errors.New("queue was deleted concurrently")

// DeleteQueue removes the queue with its partitions, cursors, groups and dead letters; the leader purges its
// segments. It reports the row id, or 0 when there was none.
func (d *DB) DeleteQueue(ctx context.Context, name QueueName) (id int64, err error) {
	return d.DeleteQueueRow(ctx, name, 0)
}

// DeleteQueueRow is DeleteQueue, but spares a queue whose row id is not only. With 0, any id matches.
func (d *DB) DeleteQueueRow(ctx context.Context, name QueueName, only int64) (id int64, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		id = 0
		err := tx.QueryRow(ctx, statement("delete_queue_lock"), [16]byte(name.Tenant), name.Name).Scan(&id)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		if only != 0 && id != only {
			id = 0
			return nil
		}
		if err := auditQueueDeletion(ctx, tx, id); err != nil {
			return err
		}
		if err := rememberIfEncrypted(ctx, tx, id); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, statement("delete_queue_lock_partitions"), id); err != nil {
			return fmt.Errorf("delete_queue_lock_partitions: %w", err)
		}
		groups, err := collect(ctx, tx, "delete_queue_lock_groups", pgx.RowTo[int64], id)
		if err != nil {
			return err
		}
		if err := deleteOpenMessages(ctx, tx, groups...); err != nil {
			return err
		}

		for _, step := range []statementName{
			"delete_queue_cursors", "delete_queue_stats", "delete_queue_partitions", "delete_queue_rest",
		} {
			if _, err := tx.Exec(ctx, statement(step), id); err != nil {
				return fmt.Errorf("%s: %w", step, err)
			}
		}
		if err := deleteTasks(ctx, tx, id, groups); err != nil {
			return err
		}
		return d.deleteReplays(ctx, tx, id)
	})
	return id, err
}

// deleteTasks asks the database for its tables, because this broker may not have noticed their migrations yet.
func deleteTasks(ctx context.Context, tx pgx.Tx, queue int64, groups []int64) error {
	var hasRules, hasActivity, hasSteps, hasMessages bool
	tables := tx.QueryRow(ctx, statement("delete_queue_task_tables"))
	err := tables.Scan(&hasRules, &hasActivity, &hasSteps, &hasMessages)
	if err == nil && hasRules {
		_, err = tx.Exec(ctx, statement("delete_queue_task_rules"), queue, groups)
	}
	if err == nil && hasActivity {
		_, err = tx.Exec(ctx, statement("delete_queue_task_activity"), queue)
	}
	if err == nil && hasSteps {
		_, err = tx.Exec(ctx, statement("delete_queue_steps"), queue, groups)
	}
	if err == nil && hasMessages {
		_, err = tx.Exec(ctx, statement("delete_queue_messages"), queue)
	}
	return err
}
