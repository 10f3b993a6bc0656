package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/switches"
	"waggle/pg"
	"waggle/pg/schema"
)

// Registration is what a broker tells all others when it starts.
type Registration struct {
	StartID uuid.UUID
	Name    string
	// HTTP and Mesh are the addresses that others reach it under.
	HTTP               string
	Mesh               string
	Build              schema.Build
	FrameMin, FrameMax int
	// Keys are zero where the build does not know of them.
	Keys HeldKeys
	// ObjectStore is the location of its --object-store, or empty.
	ObjectStore string
	// Connections is the most that it opens to the server, or zero if it takes a share. Only Admit uses it.
	Connections int
	// WaitsForRoom allows Admit to return ErrNoRoom.
	WaitsForRoom bool
}

// HeldKeys is what a broker says of its mesh keys. It is zero for a broker without a mesh.
type HeldKeys struct {
	Source KeySource
	// Fingerprint is of the key that it encrypts with, empty without encryption.
	Fingerprint string
	// Ring is the number of the database's ring that it works with, 0 when its keys come from elsewhere.
	Ring int64
}

// row is how the columns hold it: null for what does not apply.
func (h *HeldKeys) row() (source, fingerprint *string, ring *int64) {
	if h.Source != "" {
		text := string(h.Source)
		source = &text
	}
	if h.Fingerprint != "" {
		fingerprint = &h.Fingerprint
	}
	if h.Ring != 0 {
		ring = &h.Ring
	}
	return source, fingerprint, ring
}

// Broker is a row of the registry.
type Broker struct {
	Registration
	Draining  bool
	StartedAt time.Time
	// SeenAgo is the age of its last heartbeat by the server's clock.
	SeenAgo time.Duration
	// Kafka is the advertised address of its Kafka listener; empty unless one is open.
	Kafka string
}

// Admit runs the gate and enters the broker into the registry, in one transaction: a floor cannot be raised in between.
// A broker whose row is gone may be admitted again under the same start id. The error is a *schema.GateError when the
// build and the database do not fit each other, and ErrRingMoved when the broker has to read the mesh keyring again
// first.
func Admit(ctx context.Context, db *pg.DB, r Registration) error {
	err := pgx.BeginFunc(ctx, db.General(), func(tx pgx.Tx) error {
		state, err := schema.ReadState(ctx, tx, r.Build)
		if err != nil {
			return err
		}
		if err := schema.Check(r.Build, state); err != nil {
			return err
		}
		if r.WaitsForRoom {
			if err := pg.CheckRoom(ctx, tx); err != nil {
				return err
			}
		}
		if r.Keys.Source == KeysFromDatabase {
			var ring int64
			if err := tx.QueryRow(ctx, sql("registry_ring")).Scan(&ring); err != nil {
				return fmt.Errorf("read mesh keyring version: %w", err)
			}
			if ring != r.Keys.Ring {
				return ErrRingMoved
			}
		}
		source, fingerprint, ring := r.Keys.row()
		_, err = tx.Exec(ctx, sql("registry_admit"), r.StartID, r.Name, r.Build.Version, r.HTTP, r.Mesh,
			r.Build.Needs, r.Build.Knows, r.Build.RecordKnows, r.FrameMin, r.FrameMax, source, fingerprint, ring)
		if err == nil && r.Connections != 0 {
			_, err = tx.Exec(ctx, sql("registry_connections"), r.StartID, r.Connections)
		}
		if err != nil || r.ObjectStore == "" {
			return err
		}
		_, err = tx.Exec(ctx, sql("registry_object_store"), r.StartID, r.ObjectStore)
		return err
	})
	if err != nil {
		return fmt.Errorf("register broker: %w", err)
	}
	return nil
}

// Beat is what a broker learns from its heartbeat.
type Beat struct {
	// Registered is false when the row is gone, because the broker was not heard for long; Admit brings it back.
	Registered bool
	// PopsPaused is the switch that DB.PopMaintenance reads.
	PopsPaused bool
	// Switches holds all switches that are on.
	Switches switches.Set
	// MeshRing is the number of the mesh keyring, Rotating whether it is being rotated.
	MeshRing int64
	Rotating bool
	// Cluster is the id of the cluster that the database belongs to now.
	Cluster uuid.UUID
}

// Heartbeat says that the broker lives and what mesh keys it works with, and runs the whole gate again: the error is a
// *schema.GateError once a floor has passed it.
func Heartbeat(
	ctx context.Context, db *pg.DB, startID uuid.UUID, build schema.Build, draining bool, keys HeldKeys,
) (beat Beat, err error) {
	var state schema.State
	_, fingerprint, ring := keys.row()
	var versions []int
	history := db.History()
	err = db.General().QueryRow(ctx, sql("registry_heartbeat"), startID, draining, build.RecordKnows, switches.Names,
		fingerprint, ring).
		Scan(&beat.Registered, &versions, &state.SystemFloor, &state.RecordFloor, &state.QueuesAbove, &beat.Switches,
			&beat.MeshRing, &beat.Rotating, &beat.Cluster)
	if err != nil {
		return Beat{}, fmt.Errorf("registry heartbeat: %w", err)
	}
	state.Current = schema.Unbroken(versions)
	db.NoteVersion(history, state.Current)
	beat.PopsPaused = beat.Switches.Has(switches.PopsPaused)
	return beat, schema.Check(build, state)
}

// PublishKafkaAddress records the advertised address of a broker's Kafka listener.
func PublishKafkaAddress(ctx context.Context, db *pg.DB, startID uuid.UUID, address string) error {
	if _, err := db.General().Exec(ctx, sql("registry_kafka"), startID, address); err != nil {
		return fmt.Errorf("publish Kafka address: %w", err)
	}
	return nil
}

// Leave marks the broker as gone on purpose. Its row stays until the registry is cleaned.
func Leave(ctx context.Context, db *pg.DB, startID uuid.UUID) error {
	if _, err := db.General().Exec(ctx, sql("registry_leave"), startID); err != nil {
		return fmt.Errorf("leave registry: %w", err)
	}
	return nil
}

// HasLeft tells whether the broker went on purpose.
func HasLeft(ctx context.Context, db *pg.DB, startID uuid.UUID) (left bool, err error) {
	if err := db.General().QueryRow(ctx, sql("registry_left"), startID).Scan(&left); err != nil {
		return false, fmt.Errorf("read registry row: %w", err)
	}
	return left, nil
}

// LiveBrokers lists the brokers that have not left and were heard within LiveWithin, by name.
func LiveBrokers(ctx context.Context, db *pg.DB) ([]Broker, error) {
	return LiveBrokersIn(ctx, db.General())
}

// ExamineBrokers lists the brokers that have not signed off, for ten minutes after their last heartbeat.
func ExamineBrokers(ctx context.Context, e *pg.Examination) ([]Broker, error) {
	return brokersWithin(ctx, e.Queries(), pg.BrokerForgottenAfter)
}

// LiveBrokersIn is LiveBrokers within a transaction.
func LiveBrokersIn(ctx context.Context, q pg.Querier) ([]Broker, error) {
	return brokersWithin(ctx, q, pg.LiveWithin)
}

// brokersWithin lists the brokers that have not left and whose last heartbeat is not older.
func brokersWithin(ctx context.Context, q pg.Querier, age time.Duration) ([]Broker, error) {
	return pg.Collect(ctx, q, func(row pgx.CollectableRow) (b Broker, err error) {
		var seenAgo float64
		var source, fingerprint *string
		var ring *int64
		err = row.Scan(&b.StartID, &b.Name, &b.Build.Version, &b.HTTP, &b.Mesh, &b.Build.Needs, &b.Build.Knows,
			&b.Build.RecordKnows, &b.FrameMin, &b.FrameMax, &b.Draining, &b.StartedAt, &seenAgo,
			&source, &fingerprint, &ring, &b.Kafka, &b.ObjectStore)
		b.Keys = HeldKeys{Source: KeySource(orZero(source)), Fingerprint: orZero(fingerprint), Ring: orZero(ring)}
		b.SeenAgo = time.Duration(seenAgo * float64(time.Second))
		return b, err
	}, sql("registry_live"), age.Seconds())
}
