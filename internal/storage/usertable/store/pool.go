package store

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"

	"waggle/internal/storage/namespace"
	"waggle/internal/storage/pgconnect"
)

var errStandby = errors.New("the table's database is a read-only standby; " +
	"connect to the primary, or list all hosts with target_session_attrs=read-write")

// Pool has two connections, which are opened on demand. Like the broker's own pools, it replaces read-only sessions and
// keeps none on a standby.
type Pool struct {
	*pgconnect.Pool
	group *pgconnect.Group
}

func openPool(url func() string) (*Pool, error) {
	// The schema only names the sessions. Statements on users' tables are never rewritten for it.
	schema, err := pgconnect.SchemaIn(url())
	if err != nil {
		return nil, err
	}

	group, err := pgconnect.NewGroup(context.Background(), 0, pgconnect.PoolConfig{
		Size:         2,
		URL:          url,
		Configure:    func(conn *pgx.ConnConfig) { configure(conn, schema) },
		AfterConnect: refuseStandby,
		Tracer:       multitracer.New(),
	})
	if err != nil {
		return nil, err
	}
	return &Pool{Pool: group.Pools()[0], group: group}, nil
}

// Close waits until every connection has been released.
func (p *Pool) Close() { p.group.Close() }

func configure(conn *pgx.ConnConfig, schema namespace.Name) {
	conn.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	conn.RuntimeParams["application_name"] = schema.Application("waggle connector")
}

// refuseStandby keeps the pool from staying on a standby after its address has moved to the primary.
func refuseStandby(_ context.Context, conn *pgx.Conn) error {
	if conn.PgConn().ParameterStatus("in_hot_standby") == "on" {
		return errStandby
	}
	return nil
}
