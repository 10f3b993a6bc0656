package pg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/stamps"
)

// variant says which optional columns the statements of a flush write. Brokers also run on schemas without them, so
// the SQL files name them in marked comments. The schema can change while a connection is open, so it prepares a
// variant when it first needs it.
type variant struct {
	// producers is for segment.producers, in comments of the form /*+ ... +*/.
	producers bool
	// timestamps is for segment.max_timestamp, in /*time ... time*/. It implies producers, whose parameter comes first.
	timestamps bool
	// objects is for the columns of references, in /*object ... object*/. It implies timestamps.
	objects bool
	// stamps is for the stamps of leases; see package stamps.
	stamps bool
}

var (
	producerStatements = []statementName{"flush_producers", "flush_append", "flush_append_alone", "flush_append_one"}
	objectStatements   = []statementName{"flush_objects", "flush_append", "flush_append_alone"}
	stampedClaims      = []statementName{"flush_claim_recalled", "flush_claim_one", "flush_claim_each", "flush_claim"}

	uncommentProducers  = strings.NewReplacer("/*+", "", "+*/", "")
	uncommentTimestamps = strings.NewReplacer("/*+", "", "+*/", "", "/*time", "", "time*/", "")
	uncommentObjects    = strings.NewReplacer("/*object", "", "object*/", "")

	// appendWithTimestamps is for bundles.
	appendWithTimestamps = uncommentTimestamps.Replace(statement("flush_append"))
)

// variantsKey is where a connection keeps the variants that it has prepared.
const variantsKey = "prepared variants"

func (d *DB) variantOf(f *Flush) variant {
	objects := f.hasObjects()
	timestamps := objects || d.storesTimestamps(f.Appends)
	return variant{
		producers:  timestamps || f.hasProducers(),
		timestamps: timestamps,
		objects:    objects,
		stamps:     d.stamped() && len(f.Claims) > 0,
	}
}

func (d *DB) storesTimestamps(appends []Append) bool {
	hasTimestamp := func(a Append) bool { return a.MaxTimestamp != 0 }
	return d.HasStep(migration.KafkaTransactions) && slices.ContainsFunc(appends, hasTimestamp)
}

// prepared returns the variant's statements on a flush connection.
func (v variant) prepared(ctx context.Context, conn *pgconn.PgConn) (preparedSet, error) {
	plain, _ := conn.CustomData()[preparedKey].(preparedSet)
	if v == (variant{}) {
		return plain, nil
	}

	variants, found := conn.CustomData()[variantsKey].(map[variant]preparedSet)
	if !found {
		variants = map[variant]preparedSet{}
		conn.CustomData()[variantsKey] = variants
	}
	if prepared, found := variants[v]; found {
		return prepared, nil
	}

	replacements, err := prepareAll(ctx, conn, v.texts(), fmt.Sprintf("_%d", len(variants)))
	if err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	prepared := maps.Clone(plain)
	maps.Copy(prepared, replacements)
	variants[v] = prepared
	return prepared, nil
}

// texts returns the statements that replace the plain ones.
func (v variant) texts() map[statementName]string {
	uncomment := uncommentProducers
	if v.timestamps {
		uncomment = uncommentTimestamps
	}

	texts := map[statementName]string{}
	if v.producers {
		for _, name := range producerStatements {
			texts[name] = uncomment.Replace(statement(name))
		}
	}
	if v.objects {
		for _, name := range objectStatements {
			texts[name] = uncommentObjects.Replace(uncomment.Replace(statement(name)))
		}
	}
	if v.stamps {
		for _, name := range stampedClaims {
			texts[name] = stamps.Parse(statement(name)).Text(true)
		}
	}
	return texts
}

// withOptional adds the last parameters of an append statement, if the flush uses a variant that has them.
func (f *Flush) withOptional(params ...[]byte) [][]byte {
	if f.variant.producers {
		params = append(params, byteas(f.Appends, func(a *Append) []byte { return a.Producers }))
	}
	if f.variant.timestamps {
		params = append(params, int8s(f.Appends, func(a *Append) int64 { return a.MaxTimestamp }))
	}
	if f.variant.objects {
		params = append(params, int8s(f.Appends, func(a *Append) int64 { return a.ObjectID }))
		params = append(params, int4s(f.Appends, (*Append).storedBytes))
	}
	return params
}

// retryAfterRollback marks a failure as one to repeat if `migrate down` has dropped an optional column since the schema
// had the given version. Otherwise writes would fail until the next heartbeat.
func (d *DB) retryAfterRollback(ctx context.Context, version int64, failure error) error {
	const undefinedColumn = "42703"
	refusal, refused := errors.AsType[*pgconn.PgError](failure)
	if !refused || refusal.Code != undefinedColumn {
		return failure
	}

	current, err := d.SchemaVersion(ctx)
	if err != nil || int64(current) >= version {
		return failure
	}
	return fmt.Errorf("%w: %w", errRolledBack, failure)
}
