package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// completionPoll is the interval of the queries that wait for the last completions.
const completionPoll = 5 * time.Millisecond

// waggleCompleted counts the completed jobs in a broker's database.
const waggleCompleted = `select (select coalesce(sum(committed + 1), 0) from waggle.cursor)
	- (select count(*) from waggle.open_message) - (select count(*) from waggle.dead_letter)`

// backendKind is what the Python or Node.js processes of a system connect to.
type backendKind int

const (
	onBroker backendKind = iota
	onPostgres
	onRedis
)

// backend is the empty storage of one system: a new database, with or without a broker, or a new Redis server.
type backend struct {
	// url is what the clients connect to.
	url string

	postgres *postgres
	pool     *pgxpool.Pool
	brokers  []*brokerProcess
	redis    *redisServer
}

// startBackend takes the path of the waggle binary, and the server on which to create the database.
func startBackend(ctx context.Context, kind backendKind, program string, server *postgres) (*backend, error) {
	if kind == onRedis {
		redis, err := startRedis(ctx, server.folder)
		if err != nil {
			return nil, err
		}
		return &backend{url: "redis://" + redis.client.Options().Addr, redis: redis}, nil
	}

	pool, err := server.database(ctx, jobDatabase)
	if err != nil {
		return nil, err
	}
	// SQLAlchemy does not know the scheme postgres.
	url := strings.Replace(server.url(jobDatabase), "postgres:", "postgresql:", 1)
	b := &backend{url: url, postgres: server, pool: pool}
	if kind == onPostgres {
		return b, nil
	}

	b.brokers, err = startBrokers(ctx, program, url, 1)
	if err != nil {
		b.stop()
		return nil, err
	}
	b.url = "http://" + b.brokers[0].address
	return b, nil
}

// stop does nothing on a nil backend.
func (b *backend) stop() {
	if b == nil {
		return
	}
	if b.redis != nil {
		b.redis.stop()
		return
	}

	stopBrokers(b.brokers)
	b.pool.Close()
	b.postgres.drop(jobDatabase)
}

// count returns the result of a query, which is SQL, or Lua for Redis.
func (b *backend) count(ctx context.Context, query string) (int, error) {
	if b.redis != nil {
		return b.redis.client.Eval(ctx, query, nil).Int()
	}

	var count int
	err := b.pool.QueryRow(ctx, query).Scan(&count)
	return count, err
}

// cpuTimes lists the time of Redis in place of that of PostgreSQL.
func (b *backend) cpuTimes(clients *clientProcesses) cpuTimes {
	times := cpuTimes{client: processesTime(clients.pids())}
	if b.redis != nil {
		times.postgres = processesTime(b.redis.pids())
		return times
	}

	for _, broker := range b.brokers {
		times.brokers += processesTime([]int{broker.command.Process.Pid})
	}
	times.postgres = processesTime([]int{b.postgres.pid})
	return times
}

// awaitCount polls until count returns want. Call it once all handlers have run, so that it takes no time from them.
func awaitCount(ctx context.Context, what string, want int, count func(context.Context) (int, error)) error {
	deadline := time.Now().Add(stallTimeout)
	for {
		got, err := count(ctx)
		if err != nil {
			return fmt.Errorf("count %s: %w", what, err)
		}
		if got == want {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the database shows %d %s instead of %d", got, what, want)
		}
		time.Sleep(completionPoll)
	}
}
