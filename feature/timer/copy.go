package timer

import (
	"context"

	"waggle/feature/timer/store"
	"waggle/internal/domain/copyinfo"
)

// Export returns the next timers of a queue by key, with their content. It returns none at the end of the list.
func (s *Service) Export(ctx context.Context, after ID) ([]*Timer, error) {
	return store.Export(ctx, s.env.DB, after, copyinfo.PageRows, copyinfo.PageBytes)
}

// Continue gives the timer of each operation the message ID of its original in another deployment, and optionally its
// subject. A delayed push that replaces one with that ID continues it.
func (r *Request) Continue(originals []copyinfo.Timer, keepSubjects bool) {
	for i := range originals {
		t, original := &r.Results[i].Timer, &originals[i]
		t.MessageID, t.Continues = original.ID, original.ID
		if keepSubjects {
			t.ProducerSub = original.ProducerSub
		}
	}
}
