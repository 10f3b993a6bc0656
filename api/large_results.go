package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/domain/jobinfo"
)

// ErrLargeResult refuses a request as invalid, so that a worker dead-letters the job instead of sending the ack again.
var ErrLargeResult = fmt.Errorf("result must be at most %d bytes of JSON until the database upgrade is finalized: "+
	"run `waggle migrate finalize`, or store it elsewhere and return a reference", jobinfo.LargeValueBytes)

// AdmitResults returns ErrLargeResult if an ack has a result that the cluster cannot store yet. Any other error is the
// database's.
func AdmitResults(ctx context.Context, plane DataPlane, acks []broker.AckItem) error {
	isLarge := func(ack broker.AckItem) bool { return len(ack.Result) > jobinfo.LargeValueBytes }
	if !slices.ContainsFunc(acks, isLarge) {
		return nil
	}

	err := plane.AdmitLargeResults(ctx)
	if broker.CauseOf(err).Reason == fault.MigrationRequired {
		return ErrLargeResult
	}
	return err
}

// admitAcks responds and returns false if AdmitResults fails.
func (s *consumerHandlers) admitAcks(x *web.Exchange, acks []broker.AckItem) bool {
	err := AdmitResults(x.Context(), s.plane, acks)
	if errors.Is(err, ErrLargeResult) {
		x.Fail(http.StatusBadRequest, err.Error(), "")
	} else if err != nil {
		x.FailBroker("ack failed", err)
	}
	return err == nil
}

// admitOperations is AdmitResults for a transaction.
func (s *pushHandlers) admitOperations(ctx context.Context, operations []broker.Operation) error {
	for i := range operations {
		if operations[i].Push != nil {
			continue
		}
		if err := AdmitResults(ctx, s.plane, []broker.AckItem{*operations[i].Ack}); err != nil {
			return fmt.Errorf("operations[%d].%w", i, err)
		}
	}
	return nil
}
