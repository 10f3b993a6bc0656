package task

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"waggle/client/internal/taskjson"
	"waggle/internal/domain/taskinfo"
)

// Limit bounds the jobs of a task over all brokers and workers. It needs Concurrency, Rate or both.
type Limit struct {
	// Concurrency is the most jobs that run at a time, up to 1,000,000. The default is no bound.
	Concurrency int
	// Rate is the most attempts per second, from 0.00001 to 1,000,000. It includes retries, and allows one second's
	// burst. The default is no bound.
	Rate float64
	// By is the JSON name of an argument. If it is set, the limit applies to each value of that argument, and jobs that
	// lack it share one value.
	By string
}

// Limited gives the task a limit, which also covers the jobs that are already queued. Jobs over it wait in the broker
// and use no attempt. The default is none.
//
//	task.Limited(task.Limit{Rate: 2, Concurrency: 3, By: "customer"})
//
// App.Run stores the limit, which needs the manage grant, and the worker that starts last wins. A limit holds for each
// priority, so the task's jobs must have its DefaultPriority. For a [Remote] task nothing is stored: the limit only
// tells senders how to keep a backlog of one value from delaying the others.
func Limited(limit Limit) Option { return func(d *definition) { d.limit = &limit } }

// checkLimit also refuses a misspelled By, with which all jobs would share one value.
func (d *definition) checkLimit() error {
	if d.limit == nil {
		return nil
	}
	if err := (taskinfo.Limit{Concurrency: d.limit.Concurrency, Rate: d.limit.Rate, By: d.limit.By}).Check(); err != nil {
		return fmt.Errorf("the limit is invalid: %w", err)
	}

	names, known := taskjson.FieldNames(d.argsType)
	if d.limit.By != "" && known && !slices.Contains(names, d.limit.By) {
		return fmt.Errorf("the limit is by %q, which is not an argument; use one of the JSON names %q",
			d.limit.By, names)
	}
	return nil
}

// partitionOf returns the partition of a pushed job without a key. Brokers skip the partitions of a task that is held,
// so its backlog does not delay other tasks.
func (d *definition) partitionOf(args []byte) string {
	if d.limit == nil || d.limit.By == "" {
		return taskinfo.Partition(d.name)
	}

	sum := sha256.Sum256(argumentText(args, d.limit.By))
	return taskinfo.ValuePartition(d.name, int(sum[0])%taskinfo.ValuePartitions)
}

// argumentText returns the text of a string, and the JSON of any other value. args is a compact JSON object.
func argumentText(args []byte, name string) []byte {
	var members map[string]json.RawMessage
	if json.Unmarshal(args, &members) != nil || members[name] == nil {
		return []byte("null")
	}

	var text *string
	if json.Unmarshal(members[name], &text) != nil || text == nil {
		return members[name]
	}
	return []byte(*text)
}
