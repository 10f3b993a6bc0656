package options

import (
	"maps"

	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
)

// Defaults are the options that an operator gives new queues.
type Defaults map[string]any

// Under returns the defaults, overridden by the options of a request. It leaves out defaults that contradict those.
func (d Defaults) Under(sent map[string]any) map[string]any {
	if len(d) == 0 {
		return sent
	}
	merged := maps.Clone(d)
	if objectref.UsesStore(sent["storage"]) {
		delete(merged, "compaction")
	}
	maps.Copy(merged, sent)

	if sent["maxBytes"] == nil && sent["whenFull"] == nil && contradictsLimit(sent, merged) {
		delete(merged, "maxBytes")
	}
	return merged
}

// contradictsLimit reports whether a default size limit would drop keys that the request wants compaction to keep, or
// would keep the queue full because the request switches retention off.
func contradictsLimit(sent, merged map[string]any) bool {
	if merged["whenFull"] == queuesize.DropOldest {
		return sent["compaction"] == true
	}

	all, _ := integer(merged["retentionSeconds"])
	completed, _ := integer(merged["completedRetentionSeconds"])
	return merged["retentionEnabled"] != true || all == 0 && completed == 0
}

// For returns the options that a request sets. Defaults apply when it creates the queue or replaces its options.
func (d Defaults) For(sent map[string]any, created, replace bool) map[string]any {
	if !created && !replace {
		return sent
	}
	merged := d.Under(sent)
	for _, option := range placingOptions {
		if _, isSent := sent[option]; !isSent && !created {
			delete(merged, option)
		}
	}
	return merged
}
