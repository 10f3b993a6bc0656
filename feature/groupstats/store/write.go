package store

import (
	"context"
	"maps"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/tally"
	"waggle/pg"
)

// maxKafkaSightings bounds the pairs of a member and a topic in one write.
const maxKafkaSightings = 10_000

// Write adds a batch in one transaction. A worker counts as connected for the given time after it was seen.
func Write(ctx context.Context, db *pg.DB, counts map[tally.Group]*tally.Counts, sightings []tally.Sighting,
	connected time.Duration,
) error {
	groups := map[tally.Group]*tally.Counts{}
	for _, sighting := range sightings {
		groups[sighting.Group] = &tally.Counts{}
	}
	maps.Copy(groups, counts)
	if len(groups) == 0 {
		return nil
	}

	queue := func(batch *pgx.Batch) {
		queueWorkers(batch, sightings, connected)
		queueCounts(batch, sql("write_counts"), groups)
	}
	return db.WriteBatch(ctx, queue, func() bool { return true })
}

// KafkaMembers returns a sighting of each live member of the groups in each of its topics.
func KafkaMembers(ctx context.Context, db *pg.DB, groups map[tally.KafkaGroup]bool) ([]tally.Sighting, error) {
	if len(groups) == 0 {
		return nil, nil
	}

	var tenants []uuid.UUID
	var names []string
	for group := range groups {
		tenants = append(tenants, group.Tenant)
		names = append(names, group.Name)
	}

	scan := func(row pgx.CollectableRow) (s tally.Sighting, err error) {
		err = row.Scan(&s.Group.Queue, &s.Group.Name, &s.Worker.Name, &s.Worker.Host, &s.Worker.Client, &s.Ago)
		return s, err
	}
	return pg.Read(ctx, db, scan, sql("kafka_members"), tenants, names, maxKafkaSightings)
}

func queueWorkers(batch *pgx.Batch, sightings []tally.Sighting, connected time.Duration) {
	var queues []int64
	var groups, names, hosts, clients, subjects []string
	var ages []float64
	for _, s := range sightings {
		queues = append(queues, s.Group.Queue)
		groups = append(groups, s.Group.Name)
		names = append(names, s.Worker.Name)
		hosts = append(hosts, s.Worker.Host)
		clients = append(clients, s.Worker.Client)
		subjects = append(subjects, s.Worker.Subject)
		ages = append(ages, s.Ago.Seconds())
	}
	batch.Queue(sql("write_workers"), queues, groups, names, hosts, clients, subjects, ages, connected.Seconds())
}

func queueCounts(batch *pgx.Batch, statement string, groups map[tally.Group]*tally.Counts) {
	var names []string
	var queues, completed, failed, retried, timed, sums, longest []int64
	for group, counts := range groups {
		queues = append(queues, group.Queue)
		names = append(names, group.Name)
		completed = append(completed, counts.Completed)
		failed = append(failed, counts.Failed)
		retried = append(retried, counts.Retried)
		timed = append(timed, counts.Timed)
		sums = append(sums, counts.SumMillis)
		longest = append(longest, counts.MaxMillis)
	}
	batch.Queue(statement, queues, names, completed, failed, retried, timed, sums, longest, CoarseMinutes)
}
