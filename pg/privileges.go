package pg

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/pg/schema"
)

// CheckServer returns a *schema.UnfitError if the server cannot run waggle or the role lacks a privilege on the system catalog.
func (d *DB) CheckServer(ctx context.Context) error {
	err := checkServer(ctx, d.pool)
	if !permissionDenied(err) {
		return err
	}
	// Setting up a pooled connection already needs some of the privileges.
	e, openErr := OpenExamination(ctx, d.URL())
	if openErr != nil {
		return err
	}
	defer e.Close()
	if unfit, ok := errors.AsType[*schema.UnfitError](e.CheckServer(ctx)); ok {
		return unfit
	}
	return err
}

type serverQuerier interface {
	Querier
	schema.Querier
}

func checkServer(ctx context.Context, db serverQuerier) error {
	checked := schema.CheckServer(ctx, db)
	if checked != nil && !permissionDenied(checked) {
		return checked
	}
	grants, err := collect(ctx, db, "missing_grants", pgx.RowTo[string])
	if err != nil {
		return err
	}
	if len(grants) == 0 {
		return checked
	}
	return &schema.UnfitError{
		Reason: "the role lacks privileges on the system catalog",
		Remedy: "run `" + strings.Join(grants, " ") + "` in this database as an administrator",
	}
}

func permissionDenied(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refused.Code == "42501"
}
