package topicconfig

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
)

const (
	// maxValueBytes bounds the value of a setting in a request.
	maxValueBytes = 32 << 10
	// maxStoredBytes bounds it in the queue's row and in responses. Only tuning settings have longer valid values.
	maxStoredBytes = 4 << 10
)

// errNotStored marks a tuning value that resets its setting. It cannot be refused, because release 0.4.0 accepted it.
var errNotStored = errors.New("the value is accepted but not stored")

// Error refuses a setting. Its text names the setting and says what is accepted.
type Error struct {
	// Malformed says that the request is at fault, whatever its values.
	Malformed bool
	message   string
}

func (e *Error) Error() string { return e.message }

func refuse(name, format string, args ...any) error {
	return &Error{message: fmt.Sprintf("%.100q ", name) + fmt.Sprintf(format, args...)}
}

// Setting is a setting with its current value.
type Setting struct {
	// Name and Value are in Kafka's terms.
	Name, Value string
	// Default is the value that a new topic has.
	Default string
	// Type says how to read the value.
	Type kmsg.ConfigType
	// Source says whether the value is set on the topic.
	Source kmsg.ConfigSource
	// ReadOnly is set if the value cannot change.
	ReadOnly bool
	// Documentation is one or two sentences for tools to show.
	Documentation string
}

// Describe returns the settings of a queue, by name. defaults are the options of a new topic.
func Describe(current, defaults broker.Options) []Setting {
	declared, defaultValues := declaredValues(current, defaults), mappedValues(defaults)
	values := mappedValues(current)
	maps.Copy(values, declared)

	imposed := imposedValues(current, defaults)
	settings := make([]Setting, 0, len(names))
	for _, name := range names {
		_, isDeclared := declared[name]
		if !isDeclared && slices.Contains(retired, name) {
			continue
		}

		defined := definitions[name]
		setting := Setting{
			Name:          name,
			Value:         cmp.Or(values[name], defined.fallback),
			Default:       cmp.Or(defaultValues[name], defined.fallback),
			Type:          defined.kind,
			Source:        kmsg.ConfigSourceDefaultConfig,
			Documentation: defined.documentation,
		}
		if isDeclared || setting.Value != setting.Default {
			setting.Source = kmsg.ConfigSourceDynamicTopicConfig
		}
		if value, isImposed := imposed[name]; isImposed {
			setting.Value = value
		}
		if setting.Source == kmsg.ConfigSourceDefaultConfig {
			setting.Default = setting.Value
		}
		settings = append(settings, setting)
	}
	return settings
}

// declaredValues returns the settings that clients have set, without those that the options no longer match.
func declaredValues(options, defaults broker.Options) map[string]string {
	declared := parseDeclared(options.TopicSettings())
	for name, value := range mappedValues(options) {
		if inEffect(name, declared[name]) != value {
			delete(declared, name)
		}
	}
	for name, value := range mirroredValues(options, defaults) {
		if declared[name] != value {
			delete(declared, name)
		}
	}
	return declared
}

// parseDeclared reads stored settings. Empty or unreadable text has none.
func parseDeclared(text string) map[string]string {
	var declared map[string]string
	if json.Unmarshal([]byte(text), &declared) != nil || declared == nil {
		return map[string]string{}
	}
	return declared
}

// Edit changes one setting.
type Edit struct {
	// Name is the setting's name.
	Name string
	// Op is the operation. The zero value sets the value, and a deletion restores that of a new topic.
	Op kmsg.IncrementalAlterConfigOp
	// Value may be nil for a deletion.
	Value *string
}

// ResetOthers adds a deletion for each setting that the edits do not name.
func ResetOthers(edits []Edit) []Edit {
	for _, name := range names {
		if !slices.ContainsFunc(edits, func(edit Edit) bool { return edit.Name == name }) {
			edits = append(edits, Edit{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
	}
	return edits
}

// Apply returns the queue options to set for the edits, or an *Error. defaults are the options of a new topic.
func Apply(current, defaults broker.Options, edits []Edit) (map[string]any, error) {
	declared, defaultValues := declaredValues(current, defaults), mappedValues(defaults)
	values := mappedValues(current)
	maps.Copy(values, declared)
	before := maps.Clone(declared)
	mirrored := mirroredValues(current, defaults)

	edited := map[string]bool{}
	for _, edit := range edits {
		if edited[edit.Name] {
			return nil, &Error{Malformed: true, message: fmt.Sprintf("%.100q is given more than once", edit.Name)}
		}
		edited[edit.Name] = true

		if edit.Op == kmsg.IncrementalAlterConfigOpDelete {
			values[edit.Name] = defaultValues[edit.Name]
			delete(declared, edit.Name)
			continue
		}
		if value, isMirrored := mirrored[edit.Name]; isMirrored && edit.sets(value) {
			declared[edit.Name] = value
			continue
		}
		value, err := edit.result(values[edit.Name])
		if errors.Is(err, errNotStored) {
			delete(declared, edit.Name)
			continue
		}
		if err != nil {
			return nil, err
		}
		values[edit.Name] = value
		declared[edit.Name] = value
	}

	if numberOf(cmp.Or(declared[compactionLag], "0")) > numberOf(cmp.Or(declared[maxCompactionLag], noLimit)) {
		return nil, refuse(compactionLag, "must not exceed %s", maxCompactionLag)
	}

	options := mappedOptions(current, values, edited)
	overrides{current: current, defaults: defaults, before: before, after: declared, options: options}.apply(edited)
	options[broker.TopicSettingsKey] = declared
	return options, nil
}

func (e Edit) sets(value string) bool {
	return e.Op == kmsg.IncrementalAlterConfigOpSet && e.Value != nil && *e.Value == value
}

// result returns the setting's value after an edit other than a deletion. Its error is an *Error or errNotStored.
func (e Edit) result(current string) (string, error) {
	defined, known := definitions[e.Name]
	if !known {
		return "", refuse(e.Name, "is not a topic setting of Apache Kafka: remove it")
	}
	if e.Value == nil || len(*e.Value) > maxValueBytes {
		return "", refuse(e.Name, "needs a value of at most %d bytes", maxValueBytes)
	}

	value := strings.TrimSpace(*e.Value)
	isList := defined.kind == kmsg.ConfigTypeList
	switch {
	case e.Op == kmsg.IncrementalAlterConfigOpAppend && isList:
		value = current + "," + value
	case e.Op == kmsg.IncrementalAlterConfigOpSubtract && isList:
		removed := splitList(value)
		isRemoved := func(member string) bool { return slices.Contains(removed, member) }
		value = strings.Join(slices.DeleteFunc(splitList(current), isRemoved), ",")
	case e.Op != kmsg.IncrementalAlterConfigOpSet:
		return "", refuse(e.Name, "does not support operation %d: set or delete it", e.Op)
	}

	stored, valid := defined.parse(value)
	isSet := e.Op == kmsg.IncrementalAlterConfigOpSet
	tooLong := len(stored) > maxStoredBytes
	switch {
	case !valid && isSet && strings.HasSuffix(e.Name, ".throttled.replicas"):
		return "", errNotStored
	case !valid:
		return "", refuse(e.Name, "%s", defined.rule)
	case tooLong && isSet:
		return "", errNotStored
	case tooLong:
		return "", refuse(e.Name, "would have more than %d bytes: remove some of its members", maxStoredBytes)
	}
	return stored, nil
}
