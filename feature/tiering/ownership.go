package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"waggle/feature/tiering/store"
	"waggle/internal/domain/audit"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

// ErrWrongStore means that a store has the recorded name, but not the contents.
var ErrWrongStore = errors.New("WG0974 the object store has neither the beacons nor the newest objects of this " +
	"database, or only some of them; check the mount or endpoint of --object-store, and run `waggle objects verify`; " +
	"if the contents are lost for good, run `waggle objects accept-store`")

// CheckContents returns ErrWrongStore for a store that is not known to be the database's, such as an empty mount
// point, a bucket of the same name at another endpoint, or an outdated copy. It changes nothing.
func CheckContents(ctx context.Context, db *pg.DB, bucket objectstore.Store) error {
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return err
	}
	_, err = recognize(ctx, db, bucket, state)
	return err
}

// AcceptStore makes the store at the recorded location the database's, whatever it holds.
func AcceptStore(ctx context.Context, db *pg.DB, bucket objectstore.Store) error {
	ctx = pg.OneHistory(ctx)
	state, err := claimedState(ctx, db, bucket)
	if err != nil {
		return err
	}

	// The beacon shows that missing objects are lost, and that this is no outdated copy.
	sent, _, err := sendBeacon(ctx, db, bucket, state, state.Owned[0])
	if err != nil {
		return err
	}
	accepted := &confirmedStore{Store: bucket, proofs: []string{sent}}
	change := audit.Change{Cluster: true, Action: "objects.accept-store", Target: bucket.Location()}
	return writeMarker(ctx, db, accepted, state, &change)
}

// confirmStore precedes each upload and each batch of deletions. It marks a recognized store that has no marker of
// this cluster yet.
func confirmStore(ctx context.Context, db *pg.DB, w store.Writer, bucket objectstore.Store, state *store.State,
) (*confirmedStore, error) {
	confirmed, err := recognize(ctx, db, bucket, state)
	if err != nil {
		return nil, err
	}
	if slices.Contains(confirmed.proofs, state.Marker) && clusterOf(state.Marker) == state.Owned[0] {
		return confirmed, nil
	}
	return confirmed, writeMarker(ctx, w, confirmed, state, nil)
}

// writeMarker uploads a marker, and then records it with the location. The name is new each time, so a marker that has
// gone to the wrong store means nothing. Earlier markers stay, because backups name them. change may be nil.
func writeMarker(ctx context.Context, w store.Writer, bucket *confirmedStore, state *store.State, change *audit.Change,
) error {
	if state.Location == "" { // a mistyped bucket must never be recorded
		if err := objectstore.Check(ctx, bucket.Store); err != nil {
			return err
		}
	}

	name := markerName(state.Owned[0], state.Now)
	if err := putReadable(ctx, bucket, name, []byte("waggle recognizes its store by this object\n")); err != nil {
		return err
	}
	if err := store.RecordStore(ctx, w, bucket.Location(), name, change); err != nil {
		return fmt.Errorf("record the object store: %w", err)
	}

	state.Location = bucket.Location()
	state.Marker = name
	bucket.proofs = append(bucket.proofs, name)
	return nil
}

// recognize looks for the objects that prove a store to be the database's. doc.go has the rules.
func recognize(ctx context.Context, db *pg.DB, bucket objectstore.Store, state *store.State) (*confirmedStore, error) {
	confirmed := &confirmedStore{Store: bucket}
	hasMarker := false
	if state.Marker != "" {
		err := confirmed.require(ctx, state.Marker)
		if err != nil && !errors.Is(err, ErrWrongStore) {
			return nil, err
		}
		hasMarker = err == nil
	}

	traces, err := store.ReadTraces(ctx, db, !hasMarker)
	if err != nil {
		return nil, fmt.Errorf("read the expected contents of the store: %w", err)
	}

	switch {
	case hasMarker:
		return confirmed, requireCurrent(ctx, confirmed, state, traces.Newest)
	case traces.Newest != "":
		// Release 0.5.0 wrote no marker, and may have left beacons and new objects in the wrong store.
		return confirmed, confirmed.require(ctx, traces.Oldest, traces.Newest)
	case state.Marker != "":
		return nil, ErrWrongStore
	case state.Location != "" && traces.Beacon != "":
		return confirmed, requireBeacon(ctx, confirmed, "", clusterOf(traces.Beacon))
	default: // the first use
		return confirmed, nil
	}
}

// requireCurrent refuses a copy of the store that dates from before the newest object. A later beacon shows that the
// store has merely lost that object.
func requireCurrent(ctx context.Context, bucket *confirmedStore, state *store.State, newest string) error {
	if newest == "" {
		return nil
	}
	err := bucket.require(ctx, newest)
	if !errors.Is(err, ErrWrongStore) {
		return err
	}

	since := timeOf(newest)
	if since > state.Now.UTC().Format(timeLayout) { // the clock has stepped back, so no beacon could be later
		since = ""
	}
	return requireBeacon(ctx, bucket, since, state.Owned[0], clusterOf(newest))
}

// requireBeacon adds a beacon to the proofs. It is of one of the clusters, and its name has at least the given time.
func requireBeacon(ctx context.Context, bucket *confirmedStore, since string, clusters ...string) error {
	for _, cluster := range slices.Compact(clusters) {
		beacons, err := listBeacons(ctx, bucket, cluster)
		if err != nil {
			return err
		}
		for _, b := range beacons {
			if timeOf(b.Name) >= since {
				bucket.proofs = append(bucket.proofs, b.Name)
				return nil
			}
		}
	}
	return ErrWrongStore
}
