package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/lib/retry"
	"waggle/pg"
)

// The statements of the yardsticks and of the counters. They are this package's own: the product has no use for them.

const applicationName = "waggle bench"

// database is the bench's own connection to the cluster's server.
type database struct {
	url     string
	conn    *pgx.Conn
	version string
	// postmaster is 0 when the server runs on another machine.
	postmaster int
	// cannotCheckpoint remembers a refusal, which is said once.
	cannotCheckpoint bool
	// further says that this is not the first connection, to which the scratch tables belong.
	further bool
}

func openDatabase(ctx context.Context, url string) (*database, error) {
	conn, err := pg.Connect(ctx, url, applicationName)
	if err != nil {
		return nil, err
	}
	d := &database{url: url, conn: conn}
	var backend int
	if err := conn.QueryRow(ctx, sqlText("describe_server")).Scan(&d.version, &backend); err != nil {
		return nil, errors.Join(fmt.Errorf("describe server: %w", err), conn.Close(ctx))
	}
	d.postmaster = findPostmaster(backend)
	if _, err := conn.Exec(ctx, sqlText("create_scratch"), pgx.QueryExecModeSimpleProtocol); err != nil {
		return nil, errors.Join(fmt.Errorf("create scratch tables: %w", err), conn.Close(ctx))
	}
	return d, nil
}

// another is one more connection, for somebody who works at the same time.
func (d *database) another(ctx context.Context) (*database, error) {
	conn, err := pg.Connect(ctx, d.url, applicationName)
	if err != nil {
		return nil, err
	}
	return &database{url: d.url, conn: conn, version: d.version, postmaster: d.postmaster, further: true}, nil
}

// findPostmaster is the parent of our backend, provided that the backend's number means a postgres here.
func findPostmaster(backend int) int {
	name, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(backend), "comm"))
	if err != nil || !strings.HasPrefix(string(name), "postgres") {
		return 0
	}
	stat, err := readProcess(backend)
	if err != nil {
		return 0
	}
	return stat.parent
}

// close removes the scratch tables, even when the run was interrupted.
func (d *database) close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if d.further {
		return d.conn.Close(ctx)
	}
	_, err := d.conn.Exec(ctx, sqlText("drop_scratch"))
	return errors.Join(err, d.conn.Close(ctx))
}

// counters are the server's share of a cost; -1 each when they cannot be read.
func (d *database) counters(ctx context.Context) (writes, wal int64) {
	if err := d.conn.QueryRow(ctx, sqlText("read_counters")).Scan(&writes, &wal); err != nil {
		return -1, -1
	}
	return writes, wal
}

// settle makes sides start alike.
func (d *database) settle(ctx context.Context) error {
	if d.cannotCheckpoint {
		return nil
	}
	_, err := d.conn.Exec(ctx, sqlText("checkpoint"))
	var refused *pgconn.PgError
	if errors.As(err, &refused) {
		d.cannotCheckpoint = true
		return nil
	}
	return err
}

// stored is how many messages the log of a queue holds.
func (d *database) stored(ctx context.Context, queue string) (messages int64, err error) {
	if err := d.conn.QueryRow(ctx, sqlText("count_stored"), queue).Scan(&messages); err != nil {
		return 0, fmt.Errorf("count stored messages: %w", err)
	}
	return messages, nil
}

// awaitPurge waits, within reason, until the leader has removed what the bench deleted.
func (d *database) awaitPurge(ctx context.Context, patience time.Duration) error {
	return d.awaitNone(ctx, patience, "purge", sqlText("count_purge"))
}

// awaitCounters waits, within reason, until the leader has counted the partitions that were made for a queue.
func (d *database) awaitCounters(ctx context.Context, patience time.Duration, queue string, partitions int) error {
	return d.awaitNone(ctx, patience, "first count", sqlText("count_uncounted"), queue, partitions)
}

func (d *database) awaitNone(ctx context.Context, patience time.Duration, what, count string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		var left int64
		if err := d.conn.QueryRow(ctx, count, args...).Scan(&left); err != nil {
			return fmt.Errorf("count partitions awaiting their %s: %w", what, err)
		}
		if left == 0 {
			return nil
		}
		if retry.Sleep(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("wait for the %s of %d partitions: %w", what, left, ctx.Err())
		}
	}
}
