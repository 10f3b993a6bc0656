package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"waggle/client"
)

const (
	jobGroup = "workers"
	// In variantBlocked, blockedJobs of one key wait in blockedPartition.
	blockedPartition = "blocked"
	blockedJobs      = 1_000_000
	blockedBatch     = 1000
)

// applyVariant prepares the first queue and its group for a variant that extends variantKeys.
func (w *waggleJobs) applyVariant(ctx context.Context) error {
	if !w.setup.variant.extendsKeys() {
		return nil
	}

	request := client.ConfigureGroupRequest{Group: jobGroup, Queue: w.setup.queueName(0), Delivery: client.PerKey}
	request.Fair = new(w.setup.variant == variantFair)
	if w.setup.variant == variantHistory {
		request.HistorySeconds = new(3600)
	}
	if _, err := w.clients[0].ConfigureGroup(ctx, request); err != nil {
		return fmt.Errorf("configure the group: %w", err)
	}

	if w.setup.variant == variantBlocked {
		return w.blockPartition(ctx)
	}
	return nil
}

// blockPartition sends blockedJobs, and leases the first for an hour.
func (w *waggleJobs) blockPartition(ctx context.Context) error {
	item := client.Item{Queue: w.setup.queueName(0), Partition: blockedPartition, Key: "stuck", Payload: []byte("{}")}
	for range blockedJobs / blockedBatch {
		if err := w.streams[0][0].SendItems(ctx, slices.Repeat([]client.Item{item}, blockedBatch)...); err != nil {
			return fmt.Errorf("send the blocked jobs: %w", err)
		}
	}

	request := client.PopRequest{Queue: item.Queue, Group: jobGroup, Delivery: client.PerKey, Lease: time.Hour}
	if _, err := w.clients[0].Pop(ctx, request); err != nil {
		return fmt.Errorf("lease the first blocked job: %w", err)
	}

	// A waiting worker makes the group open as many of the others as maxOpen allows.
	request.Wait = true
	request.Timeout = 3 * time.Second
	_, err := w.clients[0].Pop(ctx, request)
	return err
}
