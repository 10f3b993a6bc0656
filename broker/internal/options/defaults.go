package options

import "maps"

// Defaults are the options that an operator gives new queues.
type Defaults map[string]any

// Under returns the defaults, overridden by the options of a request.
func (d Defaults) Under(sent map[string]any) map[string]any {
	if len(d) == 0 {
		return sent
	}
	merged := maps.Clone(d)
	maps.Copy(merged, sent)
	return merged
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
