package topicconfig

import (
	"slices"
	"strconv"

	"waggle/broker"
	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
)

// The operator's defaults can give a topic options that no mapped setting controls, but that contradict one: a size
// limit, further retention rules and tiered storage. An option counts as inherited while it equals the default.

// The names of the mirrored settings, which report an option and can only switch it off if it is inherited.
const (
	retentionBytes = "retention.bytes"
	remoteStorage  = "remote.storage.enable"
)

// mirroredValues returns the mirrored settings. The limit of the whole topic also bounds each partition.
func mirroredValues(current, defaults broker.Options) map[string]string {
	values := map[string]string{
		retentionBytes: "-1",
		remoteStorage:  strconv.FormatBool(inheritsTiering(current, defaults)),
	}
	if current.MaxBytes > 0 {
		values[retentionBytes] = strconv.FormatInt(current.MaxBytes, 10)
	}
	return values
}

// imposedValues returns the settings that options decide, whatever clients have declared. They include retention.ms
// if an inherited rule removes records sooner than retentionSeconds.
func imposedValues(current, defaults broker.Options) map[string]string {
	values := mirroredValues(current, defaults)
	shortest := retentionSeconds(mappedValues(current)[retention])
	for _, rule := range ageRules {
		seconds := rule(current)
		if seconds > 0 && seconds == rule(defaults) && (shortest == 0 || seconds < shortest) {
			shortest = seconds
			values[retention] = formatMillis(seconds)
		}
	}
	return values
}

// WithoutWriteBacks leaves out the edits of an existing topic that only repeat a limit which its options impose. Tools
// send back what they have read, and as a declaration, such a retention.ms would also delete unconsumed records.
func WithoutWriteBacks(current, defaults broker.Options, edits []Edit) []Edit {
	imposed := imposedValues(current, defaults)
	return slices.DeleteFunc(slices.Clone(edits), func(edit Edit) bool {
		value := imposed[edit.Name]
		return numberOf(value) > 0 && edit.sets(value)
	})
}

const completedRetention = "completedRetentionSeconds"

// ageRules has the options besides retentionSeconds that remove old records. Each returns 0 while it has no effect.
var ageRules = map[string]func(broker.Options) int{
	"maxWaitTimeSeconds": func(o broker.Options) int { return o.MaxWaitTimeSeconds },
	completedRetention: func(o broker.Options) int {
		if !o.RetentionEnabled {
			return 0
		}
		return o.CompletedRetentionSeconds
	},
}

func inheritsTiering(current, defaults broker.Options) bool {
	return objectref.UsesStore(current.Storage) && current.Storage == defaults.Storage
}

// overrides adjusts the inherited options of a topic to a change of its declared settings.
type overrides struct {
	current, defaults broker.Options
	// before and after are the declared settings.
	before, after map[string]string
	// options receives the options to set. It already has those of the mapped settings.
	options map[string]any
}

// apply switches off the inherited options that contradict a declaration. Deleting that declaration brings size and
// age limits back.
func (o overrides) apply(edited map[string]bool) {
	if edited[cleanupPolicy] || edited[retention] {
		o.setAgeRules()
	}
	if edited[cleanupPolicy] || edited[retention] || edited[retentionBytes] {
		o.setSizeLimit()
	}

	needsDatabase := o.options["compaction"] == true || o.after[remoteStorage] == "false"
	if needsDatabase && inheritsTiering(o.current, o.defaults) {
		o.options["storage"] = objectref.StorageDatabase
	}
}

func (o overrides) setAgeRules() {
	overridden := o.after[retention] != "" || o.after[cleanupPolicy] == policyCompact
	withdrawn := o.deleted(retention) != "" || o.deleted(cleanupPolicy) == policyCompact

	for name, rule := range ageRules {
		inherited := rule(o.defaults)
		switch {
		case inherited == 0:
		case overridden && rule(o.current) == inherited:
			o.options[name] = 0
		case !overridden && withdrawn && rule(o.current) == 0 && !o.keepsEveryKey():
			o.options[name] = inherited
			if name == completedRetention {
				o.options["retentionEnabled"] = true
			}
		}
	}
}

func (o overrides) setSizeLimit() {
	if o.defaults.MaxBytes == 0 || numberOf(o.after[retentionBytes]) > 0 {
		return
	}

	// A limit that refuses records needs retention, or the topic would stay full.
	rejects := o.defaults.WhenFull == queuesize.Reject
	overridden := o.after[retentionBytes] != "" || o.after[cleanupPolicy] == policyCompact ||
		rejects && !o.result().HasRetention()
	withdrawn := o.deleted(retentionBytes) != "" || o.deleted(cleanupPolicy) == policyCompact ||
		rejects && o.deleted(retention) != "" && o.current.RetentionSeconds == 0

	switch {
	case overridden && o.current.MaxBytes == o.defaults.MaxBytes && o.current.WhenFull == o.defaults.WhenFull:
		o.options["maxBytes"] = 0
	case !overridden && withdrawn && o.current.MaxBytes == 0 && !o.keepsEveryKey():
		o.options["maxBytes"] = o.defaults.MaxBytes
		o.options["whenFull"] = o.defaults.WhenFull
	}
}

// deleted returns the value that a setting had if the change deletes it, or else nothing.
func (o overrides) deleted(name string) string {
	if o.after[name] != "" {
		return ""
	}
	return o.before[name]
}

// keepsEveryKey reports whether the topic's policy will be compact alone, which HTTP clients can also choose.
func (o overrides) keepsEveryKey() bool {
	result := o.result()
	return result.Compaction && !result.RetentionEnabled
}

// result returns the compaction and retention that the topic has once the options are set.
func (o overrides) result() queuesize.Policy {
	return queuesize.Policy{
		Compaction:                optionOr(o.options, "compaction", o.current.Compaction),
		RetentionEnabled:          optionOr(o.options, "retentionEnabled", o.current.RetentionEnabled),
		RetentionSeconds:          optionOr(o.options, "retentionSeconds", o.current.RetentionSeconds),
		CompletedRetentionSeconds: optionOr(o.options, completedRetention, o.current.CompletedRetentionSeconds),
	}
}

func optionOr[T any](options map[string]any, name string, current T) T {
	if value, isSet := options[name].(T); isSet {
		return value
	}
	return current
}
