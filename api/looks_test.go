package api

import (
	"context"
	"net/http"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/admin"
)

// slowReads answers when it is let.
type slowReads struct {
	*double
	asked, let chan struct{}
}

func (r *slowReads) Queues(context.Context, uuid.UUID) ([]admin.QueueSummary, error) {
	r.asked <- struct{}{}
	<-r.let
	return nil, nil
}

// Somebody who looks at numbers must not keep others from their messages.
func TestSlowReadsWaitForEachOther(t *testing.T) {
	t.Parallel()
	f := setup(t)
	reads := &slowReads{f.double, make(chan struct{}, 10), make(chan struct{})}
	f.server.parts.Reads = reads
	done := make(chan int)
	for range 5 {
		go func() { done <- f.do(http.MethodGet, "/api/v1/resources/queues", "").Code }()
	}
	<-reads.asked
	<-reads.asked
	require.Equal(t, http.StatusCreated, f.do(http.MethodPost, "/api/v1/push", `{"items":[]}`).Code)
	require.Empty(t, reads.asked, "there are two at a time")
	close(reads.let)
	for range 5 {
		require.Equal(t, http.StatusOK, <-done)
	}
}
