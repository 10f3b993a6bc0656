package options

import "waggle/internal/domain/queuesize"

// valueHints complete the refusal of a value.
var valueHints = map[string]string{
	"maxBytes":         " (use a number of bytes or a size such as 1GiB, up to 1PiB)",
	"whenFull":         " (use reject or dropOldest)",
	"storage":          " (use database, tiered or direct)",
	"tierAfterSeconds": " (use a number of seconds, at least 1)",
}

// Size returns the options that bound the queue.
func (o *Options) Size() queuesize.Policy {
	return queuesize.Policy{
		MaxBytes: o.MaxBytes, WhenFull: o.WhenFull, FullAt: o.fullAt,
		RetentionEnabled: o.RetentionEnabled, RetentionSeconds: o.RetentionSeconds,
		CompletedRetentionSeconds: o.CompletedRetentionSeconds, MaxWaitTimeSeconds: o.MaxWaitTimeSeconds,
		Compaction: o.Compaction,
	}
}

func byteSize(v any) (any, bool) {
	if text, isText := v.(string); isText {
		bytes, err := queuesize.Parse(text)
		return bytes, err == nil
	}
	return wholeNumber(0, queuesize.MaxLimit)(v)
}

func fullPolicy(v any) (any, bool) {
	return v, v == queuesize.Reject || v == queuesize.DropOldest
}

// checkLimit refuses a document whose queue could never leave the full state.
func checkLimit(document []byte) error {
	parsed, _ := Parse(document) // unreadable options count as defaults
	if policy := parsed.Size(); !policy.Rejects() || policy.HasRetention() {
		return nil
	}
	return &InvalidError{
		Invalid: []string{"maxBytes"},
		Reason: "maxBytes with whenFull=reject needs retention, or the queue would stay full of consumed messages: " +
			"set retentionEnabled=true with completedRetentionSeconds or retentionSeconds, or set whenFull=dropOldest",
	}
}
