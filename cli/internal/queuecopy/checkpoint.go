package queuecopy

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"waggle/client"
)

const namespace = "waggle-copy"

// checkpoint maps a partition's source offsets to target offsets.
type checkpoint struct {
	// Runs has more than one element if the source deleted messages between two passes.
	Runs    []run `json:"runs"`
	key     string
	version int64
}

// run is a range of consecutive copied messages.
type run struct {
	Source int64 `json:"source"`
	Target int64 `json:"target"`
	Count  int64 `json:"count"`
}

// load reads a checkpoint. Its key holds both queue IDs, so deleting the target queue starts the copy again.
func (q *Queue) load(ctx context.Context, partition string) (*checkpoint, error) {
	c := &checkpoint{key: fmt.Sprintf("%s/%s/%x", q.targetID, q.source.ID, sha256.Sum256([]byte(partition)))}
	results, err := q.To.KV(ctx, client.KVGet(namespace, c.key))
	if err != nil || !results[0].Found {
		return c, err
	}
	c.version = results[0].Version
	return c, json.Unmarshal(results[0].Value, c)
}

// loadChecked also requires that the checkpoint accounts for all of the target partition.
func (q *Queue) loadChecked(ctx context.Context, partition string, targetEnd int64) (*checkpoint, error) {
	c, err := q.load(ctx, partition)
	if _, copied := c.ends(); err == nil && targetEnd > copied {
		err = fmt.Errorf("the target has %d messages that this copy did not write; copy into a queue without producers", targetEnd-copied)
	}
	return c, err
}

// ends returns the offsets after the last copied message.
func (c *checkpoint) ends() (source, target int64) {
	if len(c.Runs) == 0 {
		return 0, 0
	}
	last := c.Runs[len(c.Runs)-1]
	return last.Source + last.Count, last.Target + last.Count
}

func (c *checkpoint) add(offset int64) {
	if source, target := c.ends(); len(c.Runs) == 0 || offset != source {
		c.Runs = append(c.Runs, run{Source: offset, Target: target})
	}
	c.Runs[len(c.Runs)-1].Count++
}

// translate returns the target offset of the first copied message at or after a source offset.
func (c *checkpoint) translate(offset int64) (target int64) {
	for _, r := range c.Runs {
		target += min(max(offset-r.Source, 0), r.Count)
	}
	return target
}

func (c *checkpoint) write() client.KVOp {
	value, _ := json.Marshal(c) // only numbers
	return client.KVPut(namespace, c.key, value).IfVersion(c.version).OrRollback()
}
