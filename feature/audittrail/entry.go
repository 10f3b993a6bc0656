package audittrail

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/feature/audittrail/store"
	"waggle/internal/domain/audit"
)

const (
	// maxTextBytes bounds each text. It is the longest name of a queue or group.
	maxTextBytes = 1024
	// maxValuesBytes bounds the old settings, the new ones and the details, each as JSON.
	maxValuesBytes = 16 << 10
	// omittedName counts the values that did not fit.
	omittedName = "(omitted)"
	// outcomeDone is the stored form of the zero outcome.
	outcomeDone = "done"
)

// newEntry returns the bounded and storable form of a change, or false if it has changed nothing.
func newEntry(actor audit.Actor, change audit.Change) (store.Entry, bool) {
	before, after := valuesOf(change.Old), valuesOf(change.New)
	if before != nil && after != nil {
		before, after = audit.Without(before, after), audit.Without(after, before)
		if len(before)+len(after) == 0 {
			return store.Entry{}, false
		}
	}

	details := valuesOf(change.Details)
	maps.DeleteFunc(details, func(_ string, value any) bool { return value == nil || value == "" })

	entry := store.Entry{
		ID:           cmp.Or(change.ID, uuid.New()),
		Time:         time.Now(),
		Subject:      storableText(actor.Subject),
		Address:      storableText(actor.Address),
		ForwardedFor: storableText(lastBytes(actor.ForwardedFor)),
		Via:          string(actor.Via),
		Action:       change.Action,
		Queue:        storableText(change.Queue),
		Target:       storableText(cmp.Or(change.Target, change.Queue)),
		Outcome:      cmp.Or(string(change.Outcome), outcomeDone),
		Old:          encodeValues(before),
		New:          encodeValues(after),
		Details:      encodeValues(details),
	}
	if !change.Cluster {
		entry.Tenant = &change.Tenant
	}
	return entry, true
}

// lastBytes keeps the end of X-Forwarded-For, which is the part that proxies have added.
func lastBytes(text string) string {
	const kept = 256
	return text[max(len(text)-kept, 0):]
}

// valuesOf returns the members of a value's JSON form, or nil unless that is an object.
func valuesOf(object any) (values audit.Values) {
	text, err := json.Marshal(object)
	if err != nil {
		return nil
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&values) != nil {
		return nil
	}
	return values
}

// encodeValues takes values from valuesOf, which always encode. It keeps the shortest ones that fit, so that a long
// value cannot hide another change.
func encodeValues(values audit.Values) json.RawMessage {
	if len(values) == 0 {
		return nil
	}
	values = storableValue(values).(audit.Values)

	sizes := map[string]int{}
	for name, value := range values {
		member, _ := json.Marshal(audit.Values{name: value})
		sizes[name] = len(member)
	}
	bySize := func(a, b string) int { return cmp.Or(sizes[a]-sizes[b], strings.Compare(a, b)) }

	kept := audit.Values{}
	room := maxValuesBytes
	for i, name := range slices.SortedFunc(maps.Keys(values), bySize) {
		room -= sizes[name]
		if room < 0 {
			kept[omittedName] = len(values) - i
			break
		}
		kept[name] = values[name]
	}

	text, _ := json.Marshal(kept)
	return text
}

// storableValue applies storableText to every text in a decoded JSON value.
func storableValue(value any) any {
	switch value := value.(type) {
	case string:
		return storableText(value)
	case []any:
		elements := make([]any, len(value))
		for i, element := range value {
			elements[i] = storableValue(element)
		}
		return elements
	case audit.Values:
		members := audit.Values{}
		for name, member := range value {
			members[storableText(name)] = storableValue(member)
		}
		return members
	default:
		return value
	}
}

// storableText replaces what PostgreSQL refuses, and shortens long text. Readers escape other control characters.
func storableText(text string) string {
	const replacement, ellipsis = string(utf8.RuneError), "…"
	text = strings.ToValidUTF8(text, replacement)
	text = strings.ReplaceAll(text, "\x00", replacement)
	if len(text) <= maxTextBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextBytes-len(ellipsis)], "") + ellipsis
}
