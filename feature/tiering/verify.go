package tiering

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"waggle/feature/tiering/store"
	"waggle/internal/domain/audit"
	"waggle/internal/lib/budget"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

const (
	// verifyMemory bounds the objects that are read at once. A larger one is read alone.
	verifyMemory = 4 * maxObjectSize
	// lookupBatch is how many listed names one statement looks up.
	lookupBatch = 1000
)

// VerifyOptions configure Verify. The functions may be nil, and are called one at a time.
type VerifyOptions struct {
	// Read compares checksums. Otherwise only existence and length are checked.
	Read bool
	// MarkUnknown schedules the unknown objects for deletion after the delay.
	MarkUnknown bool
	// Progress is told how many objects have been checked.
	Progress func(done, total int64)
	// OnLoss receives each range of unreadable messages.
	OnLoss func(Loss)
	// OnUnknown receives each object that has a name of this cluster, but no row.
	OnUnknown func(objectstore.Info)
}

// Loss is a range of messages that cannot be read.
type Loss struct {
	// Tenant, Queue and Partition say where they are.
	Tenant           uuid.UUID
	Queue, Partition string
	// Object is the name of their object.
	Object string
	// First and Last are offsets, both included.
	First, Last int64
	// Missing says that the object does not exist. Otherwise it has wrong bytes.
	Missing bool
}

// Verified is the result of Verify.
type Verified struct {
	// Checked objects are in use, and Unknown ones have no row.
	Checked, Unknown Amount
	// Damaged counts the objects with a Loss, and Marked the unknown ones that were scheduled for deletion.
	Damaged, Marked int64
}

type verifier struct {
	VerifyOptions
	db     *pg.DB
	bucket objectstore.Store
	memory *budget.Budget
	total  int64

	mu     sync.Mutex // guards result and the callbacks while objects are checked
	result Verified
}

// Verify compares the store with the database, also while brokers run. An unavailable store is an error, not a loss.
func Verify(ctx context.Context, db *pg.DB, bucket objectstore.Store, options VerifyOptions) (Verified, error) {
	ctx = pg.OneHistory(ctx)
	if err := CheckLocation(ctx, db, bucket); err != nil {
		return Verified{}, err
	}
	report, err := Status(ctx, db)
	if err != nil {
		return Verified{}, err
	}

	v := &verifier{
		VerifyOptions: options, db: db, bucket: bucket, memory: budget.New(verifyMemory), total: report.Objects.Count,
	}
	if err := v.checkAll(ctx); err != nil {
		return v.result, err
	}
	if options.MarkUnknown {
		err = v.markUnknown(ctx)
	} else {
		err = v.findUnknown(ctx)
	}
	return v.result, err
}

func (v *verifier) checkAll(ctx context.Context) error {
	checks, ctx := errgroup.WithContext(ctx)
	checks.SetLimit(parallelRequests)
	listErr := eachUsedObject(ctx, v.db, func(object store.Object) error {
		checks.Go(func() error { return v.check(ctx, object) })
		return ctx.Err()
	})
	if err := checks.Wait(); err != nil {
		return err
	}
	return listErr
}

func (v *verifier) check(ctx context.Context, object store.Object) error {
	losses, err := v.losses(ctx, object)
	if err != nil {
		return err
	}

	v.mu.Lock()
	defer v.mu.Unlock()
	v.result.Checked.add(1, object.Size)
	if len(losses) > 0 {
		v.result.Damaged++
	}
	if v.OnLoss != nil {
		for _, loss := range losses {
			v.OnLoss(loss)
		}
	}
	if v.Progress != nil {
		v.Progress(v.result.Checked.Count, max(v.total, v.result.Checked.Count))
	}
	return nil
}

func (v *verifier) losses(ctx context.Context, object store.Object) ([]Loss, error) {
	if !v.Read {
		exists, err := hasFullLength(ctx, v.bucket, object)
		if err != nil || exists {
			return nil, err
		}
	}

	hold := v.memory.NewHold()
	defer hold.Release()
	if err := hold.Acquire(ctx, object.Size); err != nil {
		return nil, err
	}
	found, err := inspect(ctx, v.db, v.bucket, object)
	if err != nil || len(found.lost) == 0 {
		return nil, err
	}

	places, err := store.Places(ctx, v.db, found.lost)
	if err != nil {
		return nil, fmt.Errorf("look up partitions: %w", err)
	}
	return lossRanges(object.Name, found, places), nil
}

// lossRanges merges adjacent segments, and leaves out those of deleted queues.
func lossRanges(object string, found *contents, places map[int64]store.Place) (losses []Loss) {
	var next store.Key
	for _, s := range found.lost {
		place, exists := places[s.Partition]
		if !exists {
			continue
		}

		if s.Key != next {
			losses = append(losses, Loss{
				Tenant: place.Tenant, Queue: place.Queue, Partition: place.Partition, Object: object,
				First: max(s.Base, place.Start), Missing: found.isMissing,
			})
		}
		next = store.Key{Partition: s.Partition, Base: s.Base + s.Count}
		losses[len(losses)-1].Last = next.Base - 1
	}
	return losses
}

func (v *verifier) markUnknown(ctx context.Context) error {
	state, err := claimedState(ctx, v.db, v.bucket)
	if err != nil {
		return err
	}
	if _, err := confirmStore(ctx, v.db, v.db, v.bucket, state); err != nil {
		return err
	}

	ctx, work := audit.Begin(ctx, audit.Change{Cluster: true, Action: "objects.mark-unknown"})
	err = v.findUnknown(ctx)
	work.End(ctx, err)
	return err
}

func (v *verifier) findUnknown(ctx context.Context) error {
	state, err := store.ReadState(ctx, v.db)
	if err != nil {
		return err
	}

	listed := map[string]objectstore.Info{}
	for _, cluster := range state.Owned {
		ownForm := regexp.MustCompile(objectPattern(cluster))
		err := v.bucket.List(ctx, cluster+"/", func(info objectstore.Info) error {
			if ownForm.MatchString(info.Name) {
				listed[info.Name] = info
			}
			if len(listed) < lookupBatch {
				return nil
			}
			defer clear(listed)
			return v.lookUp(ctx, listed)
		})
		if err != nil {
			return fmt.Errorf("list objects: %w", err)
		}
	}
	return v.lookUp(ctx, listed)
}

func (v *verifier) lookUp(ctx context.Context, listed map[string]objectstore.Info) error {
	names, err := store.UnknownNames(ctx, v.db, slices.Sorted(maps.Keys(listed)))
	if err != nil || len(names) == 0 {
		return err
	}

	sizes := make([]int64, len(names))
	for i, name := range names {
		sizes[i] = listed[name].Size
		v.result.Unknown.add(1, sizes[i])
		if v.OnUnknown != nil {
			v.OnUnknown(listed[name])
		}
	}
	if !v.MarkUnknown {
		return nil
	}

	marked, err := store.MarkUnknown(ctx, v.db, names, sizes)
	if err != nil {
		return fmt.Errorf("mark unknown objects: %w", err)
	}
	v.result.Marked += marked
	return nil
}
