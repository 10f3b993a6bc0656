package topicconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
)

// maxValueBytes bounds the value of a setting.
const maxValueBytes = 32 << 10

// Error refuses a setting. Its text names the setting and says what is accepted.
type Error struct{ message string }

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
	// Source says whether the value is the default.
	Source kmsg.ConfigSource
	// ReadOnly is set if the value cannot change.
	ReadOnly bool
	// Documentation is one or two sentences for tools to show.
	Documentation string
}

// Describe returns the settings of a queue, by name. defaults are the options of a new topic.
func Describe(current, defaults broker.Options) []Setting {
	values, defaultValues := mappedValues(current), mappedValues(defaults)

	var settings []Setting
	for _, name := range slices.Sorted(maps.Keys(definitions)) {
		defined := definitions[name]
		setting := Setting{
			Name:          name,
			Value:         defined.value,
			Default:       defined.value,
			Type:          defined.kind,
			Source:        kmsg.ConfigSourceDefaultConfig,
			ReadOnly:      true,
			Documentation: defined.documentation,
		}
		if value, mapped := values[name]; mapped {
			setting.Value, setting.Default, setting.ReadOnly = value, defaultValues[name], false
		}
		if setting.Value != setting.Default {
			setting.Source = kmsg.ConfigSourceDynamicTopicConfig
		}

		if setting.Value != "" {
			settings = append(settings, setting)
		}
	}
	return settings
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

// Apply returns the queue options to set for the edits, or an *Error. defaults are the options of a new topic.
func Apply(current, defaults broker.Options, edits []Edit) (map[string]any, error) {
	values, defaultValues := mappedValues(current), mappedValues(defaults)
	edited := map[string]bool{}
	for _, edit := range edits {
		defined, known := definitions[edit.Name]
		if !known {
			return nil, refuse(edit.Name, "is not supported: the settings that have an effect are %s",
				strings.Join(Alterable(), ", "))
		}
		if edited[edit.Name] {
			return nil, refuse(edit.Name, "is given more than once")
		}
		edited[edit.Name] = true

		value, err := edit.result(values[edit.Name], defaultValues[edit.Name])
		if err != nil {
			return nil, err
		}
		if defined.check == nil {
			values[edit.Name] = value
		} else if edit.Op != kmsg.IncrementalAlterConfigOpDelete {
			if err := defined.check(edit.Name, value); err != nil {
				return nil, err
			}
		}
	}
	return mappedOptions(current, values, edited)
}

// result returns the setting's value after the edit.
func (e Edit) result(current, defaultValue string) (string, error) {
	if e.Op == kmsg.IncrementalAlterConfigOpDelete {
		return defaultValue, nil
	}
	if e.Value == nil || len(*e.Value) > maxValueBytes {
		return "", refuse(e.Name, "needs a value of at most %d bytes", maxValueBytes)
	}

	value := strings.TrimSpace(*e.Value)
	isList := e.Name == cleanupPolicy
	switch {
	case e.Op == kmsg.IncrementalAlterConfigOpSet:
		return value, nil
	case e.Op == kmsg.IncrementalAlterConfigOpAppend && isList:
		return current + "," + value, nil
	case e.Op == kmsg.IncrementalAlterConfigOpSubtract && isList:
		removed := func(member string) bool { return slices.Contains(splitList(value), member) }
		return strings.Join(slices.DeleteFunc(splitList(current), removed), ","), nil
	default:
		return "", refuse(e.Name, "does not support operation %d: set or delete it", e.Op)
	}
}
