package catalog

import (
	"encoding/json"
	"fmt"
	"strings"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/internal/storage/objectref"
)

// QueueDefaults are the options that new queues start with. The zero value has none.
type QueueDefaults struct {
	options map[string]any
	// storage is "tiered", "direct" or empty. It is not among the options, because it yields where it would be refused.
	storage string
}

// ParseQueueDefaults validates a JSON object of queue options. Empty text means none.
func ParseQueueDefaults(document string) (*QueueDefaults, error) {
	d := &QueueDefaults{}
	if document == "" {
		return d, nil
	}
	if err := json.Unmarshal([]byte(document), &d.options); err != nil {
		return nil, fmt.Errorf("expected a JSON object of queue options: %w", err)
	}
	_, unknown, err := contract.MergeOptions([]byte("{}"), false, false, d.options)
	if len(unknown) > 0 {
		err = fmt.Errorf("unknown queue options: %s", strings.Join(unknown, ", "))
	}
	if err != nil || !objectref.UsesStore(d.options["storage"]) {
		return d, err
	}

	d.storage, _ = d.options["storage"].(string)
	if d.options["compaction"] == true {
		return d, compactionConflict(d.storage)
	}
	delete(d.options, "storage")
	return d, nil
}

// TiersNewQueues reports whether the operator's defaults include storage=tiered or storage=direct.
func (c *Catalog) TiersNewQueues() bool {
	return c.queueDefaults != nil && c.queueDefaults.storage != ""
}

// DefaultStorage returns the storage option that the operator's defaults give a new queue.
func (c *Catalog) DefaultStorage() string {
	if !c.TiersNewQueues() {
		return objectref.StorageDatabase
	}
	return c.queueDefaults.storage
}

// DefaultsFor returns the defaults, storage included, of a queue that is created with the sent options.
func (c *Catalog) DefaultsFor(sent map[string]any) options.Defaults {
	if !c.TiersNewQueues() || sent["compaction"] == true {
		return c.Defaults()
	}
	return c.Defaults().Under(map[string]any{"storage": c.DefaultStorage()})
}

// Defaults returns the operator's defaults for new queues, without the storage that ApplyStorage adds.
func (c *Catalog) Defaults() options.Defaults {
	if c.queueDefaults == nil {
		return nil
	}
	return c.queueDefaults.options
}

// defaultDocument is the stored options of a queue created by a push or pop.
func (c *Catalog) defaultDocument() ([]byte, error) {
	document, _, err := contract.MergeOptions([]byte("{}"), false, false, c.Defaults())
	return document, err
}
