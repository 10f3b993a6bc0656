package pg

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// variant says which optional columns the statements of a flush write. Most pushes need none, and save their
// parameters. The SQL files name them in marked comments. A connection prepares a variant when it first needs it.
type variant struct {
	// producers is for segment.producers, in comments of the form /*+ ... +*/.
	producers bool
	// timestamps is for segment.max_timestamp, in /*time ... time*/. It implies producers, whose parameter comes first.
	timestamps bool
	// objects is for the columns of references, in /*object ... object*/. It implies timestamps.
	objects bool
}

var (
	producerStatements = []statementName{"flush_producers", "flush_append", "flush_append_alone", "flush_append_one"}
	objectStatements   = []statementName{"flush_objects", "flush_append", "flush_append_alone"}

	uncommentProducers  = strings.NewReplacer("/*+", "", "+*/", "")
	uncommentTimestamps = strings.NewReplacer("/*+", "", "+*/", "", "/*time", "", "time*/", "")
	uncommentObjects    = strings.NewReplacer("/*object", "", "object*/", "")

	// appendWithTimestamps is for bundles.
	appendWithTimestamps = uncommentTimestamps.Replace(statement("flush_append"))
)

// variantsKey is where a connection keeps the variants that it has prepared.
const variantsKey = "prepared variants"

func variantOf(f *Flush) variant {
	objects := f.hasObjects()
	timestamps := objects || hasTimestamps(f.Appends)
	return variant{
		producers:  timestamps || f.hasProducers(),
		timestamps: timestamps,
		objects:    objects,
	}
}

func hasTimestamps(appends []Append) bool {
	return slices.ContainsFunc(appends, func(a Append) bool { return a.MaxTimestamp != 0 })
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
