package queuecopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"waggle/client"
	"waggle/internal/storage/objectref"
)

const (
	storageOption   = "storage"
	tierAfterOption = "tierAfterSeconds"
)

// copyOptions sets the source's options on the target. Storage depends on the cluster, so the target keeps its own
// unless the source is tiered and the target can be.
func (q *Queue) copyOptions(ctx context.Context, options map[string]any) error {
	others := maps.Clone(options)
	delete(others, storageOption)
	delete(others, tierAfterOption)
	if err := q.configure(ctx, others); err != nil || options[storageOption] != objectref.StorageTiered {
		return err
	}

	tiering := map[string]any{storageOption: objectref.StorageTiered}
	if age, isSet := options[tierAfterOption]; isSet {
		tiering[tierAfterOption] = age
	}
	got, err := q.To.Configure(ctx, client.Configuration{
		Queue: q.Name, Namespace: &q.source.Namespace, Task: &q.source.Task, Options: tiering,
	})
	if refusal, isRefusal := errors.AsType[*client.Error](err); isRefusal && refusal.Status == http.StatusConflict {
		q.warnNotTiered(refusal.Error())
		return nil
	}
	if err == nil && slices.Contains(got.Ignored, storageOption) {
		q.warnNotTiered("its release has no tiered storage")
	}
	return err
}

func (q *Queue) warnNotTiered(cause string) {
	if q.Warn != nil && !q.warnedNotTiered {
		q.Warn(fmt.Sprintf("queue %q is tiered, but the target keeps all of it in PostgreSQL: %s", q.Name, cause))
	}
	q.warnedNotTiered = true
}
