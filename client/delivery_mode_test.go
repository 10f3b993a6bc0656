package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	// partitionLease is what an older broker responds, whatever the delivery parameter says.
	partitionLease = `{"leaseId":"l","messages":[{"transactionId":"a1","partitionId":"a","leaseId":"l"},
		{"transactionId":"a2","partitionId":"a","leaseId":"l"},{"transactionId":"b1","partitionId":"b","leaseId":"l"}]}`
	keyLease = `{"leaseId":"l","delivery":"key","messages":[{"transactionId":"a1","partitionId":"a","offset":0},
		{"transactionId":"a2","partitionId":"a","offset":7}]}`
)

// newOlderBroker ignores the delivery parameter and a pop among acks.
func newOlderBroker(t *testing.T) *fake {
	var f *fake
	f = newFakeFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			_, _ = io.WriteString(w, partitionLease)
			return
		}

		results := strings.Repeat(`,{"success":true}`, strings.Count(f.last(t).Body, "transactionId"))
		_, _ = fmt.Fprintf(w, "[%s]", results[1:])
	})
	return f
}

func TestAPopWithoutTheEchoIsReleased(t *testing.T) {
	t.Parallel()
	for _, mode := range []DeliveryMode{PerKey, PerMessage} {
		old := newOlderBroker(t)
		c := newClient(t, Config{URLs: []string{old.URL}})

		got, err := c.Pop(t.Context(), PopRequest{Queue: "q", Group: "g", Delivery: mode})
		require.Nil(t, got)
		require.ErrorIs(t, err, ErrDeliveryUnsupported)
		require.ErrorIs(t, err, ErrUnsupported)

		const release = `"leaseId":"l","status":"retry","delayMs":0,"sequential":true`
		require.JSONEq(t, `{"consumerGroup":"g","acknowledgments":[{"transactionId":"a1","partitionId":"a",`+release+`},
			{"transactionId":"b1","partitionId":"b",`+release+`}]}`, old.last(t).Body)
	}
}

func TestAFailedReleaseIsNoTemporaryError(t *testing.T) {
	t.Parallel()
	proxy := newFakeFunc(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.WriteHeader(http.StatusTooManyRequests)
		}
		_, _ = io.WriteString(w, partitionLease)
	})
	c := newClient(t, Config{URLs: []string{proxy.URL}})

	got, err := c.Pop(t.Context(), PopRequest{Queue: "q", Delivery: PerKey})
	require.Nil(t, got)
	require.ErrorIs(t, err, ErrDeliveryUnsupported)
	require.ErrorContains(t, err, "when their lease expires")
	require.NotErrorIs(t, err, ErrUnavailable)
}

// olderDirect ignores the delivery mode. It ends the caller's context during the pop.
type olderDirect struct {
	Direct
	cancel context.CancelFunc
	acks   []Ack
}

func (d *olderDirect) Pop(context.Context, PopRequest) (*PopAnswer, error) {
	d.cancel()
	return readPop([]byte(partitionLease))
}

func (d *olderDirect) Ack(ctx context.Context, _ string, acks []Ack) ([]AckResult, error) {
	if ctx.Err() == nil {
		d.acks = acks
	}
	return make([]AckResult, len(acks)), ctx.Err()
}

func TestADirectPopIsCheckedAndReleasedAfterCancellation(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	direct := &olderDirect{cancel: cancel}

	_, err := newClient(t, Config{Direct: direct}).Pop(ctx, PopRequest{Queue: "q", Delivery: PerMessage})
	require.ErrorIs(t, err, ErrDeliveryUnsupported)
	require.Len(t, direct.acks, 2)
}

func TestMessagesCompletedByAutoAckAreNotWithheld(t *testing.T) {
	t.Parallel()
	old := newOlderBroker(t)
	c := newClient(t, Config{URLs: []string{old.URL}})

	got, err := c.Pop(t.Context(), PopRequest{Queue: "q", Delivery: PerKey, AutoAck: true})
	require.NoError(t, err)
	require.Len(t, got.Messages, 3)
	require.Empty(t, got.Delivery)
}

func TestAcksNameEachMessageAndItsOffset(t *testing.T) {
	t.Parallel()
	c := newClient(t, Config{URLs: []string{newFake(t, http.StatusOK, keyLease).URL}})

	got, err := c.Pop(t.Context(), PopRequest{Queue: "q", Delivery: PerKey})
	require.NoError(t, err)

	acks := got.CompletedPartitions()
	require.Len(t, acks, 2)
	require.Equal(t, new(int64(0)), acks[0].Offset)
	require.Equal(t, new(int64(7)), acks[1].Offset)
	require.Nil(t, Message{TransactionID: "of a partition lease"}.Ack().Offset)
}

func TestOnlyABrokersConflictIsPermanent(t *testing.T) {
	t.Parallel()
	all := []error{ErrDeliveryMismatch, ErrUnsupported, ErrUnavailable}
	for body, want := range map[string]error{
		`{"error":"x","code":"delivery_mismatch"}`:  ErrDeliveryMismatch,
		`{"error":"x","code":"migration_required"}`: ErrUnsupported,
		`<html>Conflict`: ErrUnavailable,
	} {
		c := newClient(t, Config{URLs: []string{newFake(t, http.StatusConflict, body).URL}})

		_, err := c.Pop(t.Context(), PopRequest{Queue: "q"})
		require.ErrorIs(t, err, ErrConflict)
		require.ErrorIs(t, err, want)
		for _, other := range all {
			if !errors.Is(other, want) {
				require.NotErrorIs(t, err, other, body)
			}
		}
	}
}
