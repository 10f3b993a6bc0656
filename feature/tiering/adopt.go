package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/feature/tiering/store"
	"waggle/internal/domain/audit"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

// maxSilence is how long a cluster must have sent no beacon to count as stopped, unless its delay is shorter.
const maxSilence = 5 * time.Minute

// ErrOriginalRuns refuses to take over objects that another database uses.
var ErrOriginalRuns = errors.New("WG0975 the original cluster still uses these objects")

// AdoptOptions configure Adopt.
type AdoptOptions struct {
	// Copy gives this cluster objects of its own, and leaves the inherited ones to the original.
	Copy bool
	// Progress is told how many objects have been copied. It may be nil.
	Progress func(done, total int64)
}

// Adopt takes over or copies the objects under earlier cluster IDs, and returns their amount. Brokers may run
// meanwhile. After a failure, another call continues the work.
func Adopt(ctx context.Context, db *pg.DB, bucket objectstore.Store, options AdoptOptions) (Amount, error) {
	ctx = pg.OneHistory(ctx)
	state, err := claimedState(ctx, db, bucket)
	if err != nil {
		return Amount{}, err
	}
	confirmed, err := confirmStore(ctx, db, db, bucket, state)
	if err != nil {
		return Amount{}, err
	}
	a := &adoption{AdoptOptions: options, db: db, bucket: confirmed, state: state}
	if err := a.count(ctx); err != nil || len(a.clusters) == 0 {
		return Amount{}, err
	}

	if options.Copy {
		change := audit.Change{Cluster: true, Action: "objects.adopt", Details: audit.Values{"copy": true}}
		ctx, work := audit.Begin(ctx, change)
		err := a.copyAll(ctx)
		work.End(ctx, err)
		return a.copied, err
	}

	// A store that was swapped in lists no beacons. The second pass begins by confirming the store again.
	for range 2 {
		if err := a.requireSilence(ctx); err != nil {
			return Amount{}, err
		}
	}
	if err := store.Adopt(ctx, db, a.clusters); err != nil {
		return Amount{}, fmt.Errorf("record the adoption: %w", err)
	}
	return a.inherited, nil
}

// claimedState first gives a restored dump its own cluster ID, in case no broker has started on it yet.
func claimedState(ctx context.Context, db *pg.DB, bucket objectstore.Store) (*store.State, error) {
	if _, err := db.EnsureInstallation(ctx); err != nil {
		return nil, err
	}
	return checkedState(ctx, db, bucket)
}

type adoption struct {
	AdoptOptions
	db     *pg.DB
	bucket *confirmedStore
	state  *store.State

	// clusters are the IDs of the inherited objects, and used counts the unmarked ones.
	clusters          []string
	used              int64
	inherited, copied Amount
}

func (a *adoption) count(ctx context.Context) error {
	totals, err := store.Totals(ctx, a.db)
	if err != nil {
		return fmt.Errorf("count objects: %w", err)
	}

	a.clusters, a.used, a.inherited = nil, 0, Amount{}
	for _, t := range totals {
		if slices.Contains(a.state.Owned, t.Cluster) {
			continue
		}
		a.inherited.add(t.Count, t.Bytes)
		if t.NextDeletion == nil {
			a.used += t.Count
		}
		if !slices.Contains(a.clusters, t.Cluster) {
			a.clusters = append(a.clusters, t.Cluster)
		}
	}
	return nil
}

// requireSilence compares the originals' beacons with one of this cluster, so that only the store's clock matters.
func (a *adoption) requireSilence(ctx context.Context) error {
	_, own, err := sendBeacon(ctx, a.db, a.bucket, a.state, a.state.Owned[0])
	if err != nil {
		return err
	}
	if len(own) == 0 {
		return errBeaconNotListed
	}
	now := slices.MaxFunc(own, func(a, b beacon) int { return a.Modified.Compare(b.Modified) }).Modified

	for _, cluster := range a.clusters {
		beacons, err := listBeacons(ctx, a.bucket, cluster)
		if err != nil {
			return err
		}
		for _, b := range beacons {
			age := now.Sub(b.Modified)
			if silence := min(b.delay, maxSilence); age < silence {
				return fmt.Errorf("%w: cluster %s sent a beacon %s ago; use --copy, or stop it for good and wait %s",
					ErrOriginalRuns, cluster, max(age, 0).Round(time.Second), silence)
			}
		}
	}
	return nil
}

func (a *adoption) copyAll(ctx context.Context) error {
	err := eachUsedObject(ctx, a.db, func(object store.Object) error { return a.copyObject(ctx, object) })
	if err != nil {
		return err
	}
	if err := store.ForgetInherited(ctx, a.db, a.state.Owned); err != nil {
		return fmt.Errorf("forget the copied objects: %w", err)
	}

	if err := a.count(ctx); err != nil || a.inherited.Count == 0 {
		return err
	}
	return fmt.Errorf("objects that were damaged or busy are still inherited (%d); "+
		"run `waggle objects verify --read`, and then this command again", a.inherited.Count)
}

// copyObject moves the intact bodies of an inherited object to a new one.
func (a *adoption) copyObject(ctx context.Context, old store.Object) error {
	if slices.Contains(a.state.Owned, clusterOf(old.Name)) {
		return nil
	}
	found, err := inspect(ctx, a.db, a.bucket, old)
	if err != nil || len(found.intact) == 0 {
		return err
	}

	data := make([]byte, 0, old.Size)
	for _, s := range found.intact {
		data = append(data, s.Body...)
	}
	name := objectName(a.state.Owned[0], old.Queue, a.state.Now)
	object := store.Object{Name: name, Queue: old.Queue, Size: int64(len(data))}
	bucket, err := confirmStore(ctx, a.db, a.db, a.bucket.Store, a.state)
	if err != nil {
		return err
	}
	if err := put(ctx, a.db, bucket, object, store.AnyOptions, data); err != nil {
		return err
	}
	_, err = replace(ctx, a.db, store.Replacement{Object: object, Segments: refer(name, found.intact), IsCopy: true})
	if err != nil {
		return err
	}

	a.copied.add(1, object.Size)
	audit.CountCommitted(ctx, "objects", 1)
	if a.Progress != nil {
		a.Progress(a.copied.Count, max(a.used, a.copied.Count))
	}
	return nil
}
